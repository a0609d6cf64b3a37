package producer

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A Verifier detects producer snapshots that belong to another log or to another point in time.
type Verifier struct {
	Segments  []*segment.Segment
	Snapshots *Snapshots
	LogStart  int64 // Kafka and earlier releases forget the batches below it at a restart
	Cutoff    int64 // see State.Expire
}

// A Mismatch is a difference between a snapshot and the log.
type Mismatch struct {
	Detail string

	// Forgotten is true if the snapshot only lacks the batches of a producer. That is no proof of corruption, because
	// the producer may have expired under other settings or timestamps, or the promotion of a mirror may have cleared
	// it.
	Forgotten bool
}

func mismatch(format string, args ...any) *Mismatch {
	return &Mismatch{Detail: fmt.Sprintf(format, args...)}
}

func lacksBatch(id, offset int64, forgotten bool) *Mismatch {
	return &Mismatch{fmt.Sprintf("it lacks the batch of producer %d at offset %d", id, offset), forgotten}
}

// CheckWithTail is Check, and also compares the state with the batches after the last index entry of the last segment.
// Batches that retention, compaction or corruption removed contradict nothing.
func (v Verifier) CheckWithTail(state *State, gone func(int64) bool) (*Mismatch, error) {
	segments := v.Segments
	if why, err := v.Check(state, gone); err != nil || why != nil {
		return why, err
	}
	i := segment.Floor(segments, state.End-1)
	if i < 0 || i < len(segments)-1 {
		return nil, nil // startup reads no other segment
	}
	s := segments[i]
	from, _, err := s.LastIndexed()
	if err != nil {
		return nil, err
	}
	found, err := lastBatches(s, max(from, 0), state.End)
	if err != nil {
		return nil, err
	}
	if id, at, err := endedTxn(s, state); err != nil || id >= 0 {
		return mismatch("the open transaction of producer %d ended at offset %d", id, at), err
	}
	// In the order of the IDs, so that the same files always give the same mismatch.
	for _, id := range slices.Sorted(maps.Keys(found)) {
		if why := state.contradictedBy(id, found[id], v.Cutoff); why != nil && found[id].LastOffset() >= v.LogStart {
			return why, nil
		}
	}
	return nil, nil
}

// endedTxn returns a producer whose transaction is open in state although s has a marker for it, and the offset of that
// marker. Both are -1 if there is none.
func endedTxn(s *segment.Segment, state *State) (id, at int64, err error) {
	if len(state.open) == 0 {
		return -1, -1, nil
	}
	from, ok, err := s.Translate(state.open[0].txn().Offset, 0)
	if err != nil || !ok {
		return -1, -1, segment.IgnoreCorrupt(err)
	}
	id = -1
	at = -1
	err = Walk(s, from.Position, func(l segment.Located) bool {
		b := l.Batch
		p := state.producers[b.ProducerID()]
		if p == nil || !p.inTxn() {
			return true
		}
		isDuringTxn := b.BaseOffset() > p.txn().Offset && b.LastOffset() < state.End
		if isDuringTxn && ParseMarker(b).Valid {
			id = p.id
			at = b.LastOffset()
		}
		return id < 0
	}, func(segment.Damage) error { return nil })
	return id, at, err
}

// lastBatches returns the header of each producer's last batch below end, reading from a position on. It returns none
// if a batch is corrupt or the segment ends before end.
func lastBatches(s *segment.Segment, from, end int64) (map[int64]record.Batch, error) {
	found := map[int64]record.Batch{}
	next := int64(-1)
	for at, err := range s.Batches(from, s.Size()) {
		if err != nil && !errors.Is(err, segment.ErrCorrupt) {
			return nil, err
		}
		b := at.Batch
		if err != nil || b.Verify() != nil {
			return nil, nil
		}
		if next >= 0 && b.BaseOffset() != next {
			return nil, nil // the base offset has no checksum, so it may be corrupt
		}
		next = b.NextOffset()
		if b.LastOffset() < end && b.ProducerID() >= 0 {
			found[b.ProducerID()] = slices.Clone(b[:record.HeaderSize])
		}
	}
	if next < end {
		return nil, nil // later batches are lost
	}
	return found, nil
}

// Check returns how the log contradicts the state from a snapshot, or nil if it does not. It reads the start of each
// open transaction and compares the state with the previous snapshot, but does not read the end of any segment.
//
// gone reports whether the batch at an offset may legitimately be absent: it is lost, or the snapshot is old and the
// transaction has since been aborted and compacted. Compaction never removes records of an open transaction.
func (v Verifier) Check(state *State, gone func(int64) bool) (*Mismatch, error) {
	segments := v.Segments
	for _, p := range state.producers {
		if last := max(p.lastOffset(), p.txn().Offset); last >= state.End {
			return mismatch("producer %d has offset %d, which is not below the snapshot's offset", p.id, last), nil
		}
	}
	for _, p := range state.producers {
		if !p.inTxn() || segment.Floor(segments, p.txn().Offset) < 0 {
			continue // no open transaction, or its start was deleted
		}
		ok, err := MayBegin(segments, p.id, p.txn().Offset, gone)
		if err != nil {
			return nil, err
		}
		if !ok {
			return mismatch("no transaction of producer %d starts at offset %d", p.id, p.txn().Offset), nil
		}
		at, err := findMarker(segments, p, state.End)
		if err != nil {
			return nil, err
		}
		if at >= 0 {
			return mismatch("the open transaction of producer %d ended at offset %d", p.id, at), nil
		}
	}
	return v.forgotten(state)
}

// markerSearchBytes limits how much findMarker reads per transaction. A marker that a stale snapshot misses is
// usually near the start, and the limit keeps a long open transaction from delaying startup.
const markerSearchBytes = 4 << 20

// findMarker returns the offset of the producer's first marker between the start of its open transaction and end, or -1
// if there is none within markerSearchBytes.
func findMarker(segments []*segment.Segment, p *entry, end int64) (at int64, err error) {
	at = -1
	left := int64(markerSearchBytes)
	for _, s := range segments[segment.Floor(segments, p.txn().Offset):] {
		from, ok, err := s.Translate(p.txn().Offset, 0)
		if err != nil || !ok {
			return -1, segment.IgnoreCorrupt(err)
		}
		to := min(s.Size(), from.Position+left)
		err = s.Headers(from.Position, to, func(h segment.Header) bool {
			isOwnMarker := h.Control && h.ProducerID == p.id
			isDuringTxn := h.First > p.txn().Offset && h.Last < end
			if isOwnMarker && isDuringTxn {
				at = h.Last
			}
			return at < 0 && h.Last < end
		})
		left -= to - from.Position
		if at >= 0 || err != nil || left <= 0 {
			return at, segment.IgnoreCorrupt(err)
		}
	}
	return -1, nil
}

// forgotten returns a mismatch if the previous snapshot has a batch that is still in the log and that state does
// not know, of a producer that has not expired. This revives a producer that expired under a shorter
// producer.id.expiration.ms, which is harmless.
func (v Verifier) forgotten(state *State) (*Mismatch, error) {
	segments := v.Segments
	i, _ := slices.BinarySearch(v.Snapshots.Offsets, state.End)
	if i == 0 {
		return nil, nil
	}
	var found *Mismatch
	err := v.Snapshots.each(v.Snapshots.Offsets[i-1], func(p *entry) error {
		if found != nil {
			return nil
		}
		if p.isExpired(v.Cutoff) || state.knows(p) {
			return nil
		}
		isDeleted := p.lastOffset() < v.LogStart || segment.Floor(segments, p.lastOffset()) < 0
		if isDeleted {
			return nil
		}
		b, _, err := batchAt(segments, p.lastOffset())
		if b != nil && b.ProducerID() == p.id && b.LastOffset() == p.lastOffset() {
			q := state.producers[p.id]
			// With a later batch in a lower epoch, the producer was forgotten and has started again.
			onlyForgotten := q == nil || q.count == 0 || q.lastOffset() > p.lastOffset()
			found = lacksBatch(p.id, p.lastOffset(), onlyForgotten)
		}
		return err
	})
	if isUnusable(err) {
		return nil, nil // a missing or corrupt snapshot shows nothing about the next one
	}
	return found, err
}

// knows reports whether s has at least the epoch and last offset of p, which comes from an earlier snapshot.
func (s *State) knows(p *entry) bool {
	q := s.producers[p.id]
	switch {
	case q == nil:
		return false
	case q.epoch != p.epoch:
		return q.epoch > p.epoch
	}
	return q.lastOffset() >= p.lastOffset()
}

// contradictedBy returns how the header b of a producer's last batch contradicts s, or nil. A producer whose last write
// was at or before expired may be missing from s, unless its transaction is open.
func (s *State) contradictedBy(id int64, b record.Batch, expired int64) *Mismatch {
	p := s.producers[id]
	isOpen := p != nil && p.inTxn()
	switch {
	case b.IsControl() && isOpen:
		return mismatch("the open transaction of producer %d ended at offset %d", id, b.LastOffset())
	case b.IsControl():
		return nil
	case hasTxnRecords(b) && !isOpen:
		return mismatch("it lacks the open transaction of producer %d at offset %d", id, b.LastOffset())
	}
	isForgotten := p == nil && b.MaxTimestamp() > expired
	hasOtherBatch := p != nil && p.lastOffset() != b.LastOffset()
	if isForgotten || hasOtherBatch {
		return lacksBatch(id, b.LastOffset(), isForgotten)
	}
	return nil
}

// MayBegin reports whether a producer's transaction starts at an offset of the segments, or corruption hides whether it
// does. See Verifier.Check for gone.
func MayBegin(segments []*segment.Segment, id, offset int64, gone func(int64) bool) (bool, error) {
	for scrubbed := false; ; scrubbed = true {
		b, corrupt, err := batchAt(segments, offset)
		switch {
		case err != nil:
			return false, err
		case corrupt:
			return true, nil
		case b == nil && gone(offset):
			return true, nil
		case b != nil && b.ProducerID() == id && b.IsTransactional():
			return true, nil
		case scrubbed:
			return false, nil
		}
		// Earlier corruption may mislead the lookup, so it is repeated once after a scrub.
		if _, err := segments[segment.Floor(segments, offset)].Scrub(nil); err != nil {
			return false, err
		}
	}
}

// batchAt returns the valid batch that contains offset. Without one it returns nil, and reports whether corruption may
// be the reason.
func batchAt(segments []*segment.Segment, offset int64) (b record.Batch, corrupt bool, err error) {
	s := segments[segment.Floor(segments, offset)]
	at, ok, err := s.Translate(offset, 0)
	switch {
	case errors.Is(err, segment.ErrCorrupt):
		return nil, true, nil
	case err != nil:
		return nil, false, err
	case !ok:
		_, lost, err := s.LostEnd()
		return nil, lost || len(s.CorruptRanges()) > 0, err
	}
	b = make(record.Batch, at.Size)
	if err := s.ReadBytes(b, at.Position); err != nil {
		return nil, false, err
	}
	if b.Verify() != nil {
		return nil, true, nil
	}
	if b.BaseOffset() > offset {
		return nil, len(s.CorruptRanges()) > 0, nil
	}
	return b, false, nil
}
