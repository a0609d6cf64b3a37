package replica

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/compaction"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// This file finds the records that a replica of a mirrored partition has only because it has missed their tombstones.

// A Reference is a log that has missed no tombstone: that of the source, or of a replica that is repaired.
type Reference struct {
	Leader Leader
	Epoch  int32
	Charge func(bytes int) error // limits the bandwidth
}

// ReplicaReference connects to another broker's replica. The caller must close its Leader.
func (p *Partition) ReplicaReference(broker int32) Reference {
	return Reference{
		Leader: p.topic.manager.o.Follow.Leader(broker, repairerIndex),
		Epoch:  p.State().LeaderEpoch,
		Charge: func(int) error { return nil },
	}
}

// A referencePosition is how far a Reference was read, and the highest offsets that it has reported.
type referencePosition struct{ next, logStart, highWatermark int64 }

// read visits the batches from at.next on, until it reaches end or visit returns false. It skips the offsets below the
// log start.
func (r Reference) read(
	ctx context.Context,
	p *Partition,
	at *referencePosition,
	end int64,
	maxBytes int,
	visit func(record.Batch) (bool, error),
) error {
	for at.next < end {
		set, err := r.fetch(ctx, p, at, maxBytes)
		if isOneOf(err, commitlog.ErrOffsetOutOfRange, segment.ErrCorrupt) {
			// The offset may have been deleted, or be in missing oldest segments, which a fetch reports as corruption.
			start, _, failed := r.Leader.LogOffsets(ctx, p.ID().Topic, p.ID().Partition, r.Epoch)
			if failed == nil && start > at.next {
				at.next = start
				at.logStart = start
				continue
			}
		}
		if err := cmp.Or(err, r.Charge(len(set))); err != nil {
			return fmt.Errorf("cannot fetch offset %d: %w", at.next, err)
		}
		began := at.next
		for b, err := range record.Batches(set) {
			// A response may end in a partial batch. The next fetch starts at that batch, and fails if it is invalid.
			if err != nil || b.Verify() != nil {
				break
			}
			if b.NextOffset() <= at.next {
				continue
			}
			more, err := visit(b)
			at.next = b.NextOffset()
			if err != nil || !more || at.next >= end {
				return err
			}
		}
		if at.next == began {
			return fmt.Errorf("a fetch of offset %d returns no valid batch", began)
		}
	}
	return nil
}

func (r Reference) fetch(ctx context.Context, p *Partition, at *referencePosition, maxBytes int) ([]byte, error) {
	sent := RequestedPartition{
		PartitionID: p.PartitionID(),
		Offset:      at.next,
		LogStart:    -1,
		LeaderEpoch: r.Epoch,
		LastEpoch:   -1,
	}
	a, err := r.Leader.Fetch(ctx, &LeaderFetch{
		ID: -1, BrokerEpoch: NoBrokerEpoch,
		MaxBytes:     maxBytes,
		PartitionMax: maxBytes,
		SessionEpoch: FinalEpoch,
		Partitions:   []RequestedPartition{sent},
	})
	switch {
	case err != nil:
		return nil, err
	case a.Err != nil || len(a.Partitions) != 1:
		return nil, cmp.Or(a.Err, errors.New("the response omits the partition"))
	case a.Partitions[0].Err != nil:
		return nil, a.Partitions[0].Err
	}
	at.logStart = max(at.logStart, a.Partitions[0].LogStart)
	at.highWatermark = max(at.highWatermark, a.Partitions[0].HighWatermark)
	return a.Partitions[0].Records, nil
}

// A recordSummary is what FindObsolete compares of a record.
type recordSummary struct {
	offset     int64
	key        keyDigest
	valueBytes int // -1 for a tombstone
}

type keyDigest [16]byte

func digestOfKey(r *record.Reader) keyDigest {
	sum := sha256.New()
	r.Key.Each(func(piece []byte) { sum.Write(piece) })
	return keyDigest(sum.Sum(nil))
}

// summarize lists the records of a batch that have a key. ok is false if the batch cannot be decoded.
func summarize(b record.Batch) (list []recordSummary, ok bool) {
	if b.IsControl() || b.Count() == 0 {
		return nil, true
	}
	var records record.Reader
	records.Open(b)
	defer records.Close()
	for records.Next() {
		s := recordSummary{records.Offset, digestOfKey(&records), int(records.Value.Len())}
		if records.Value.IsNull() {
			s.valueBytes = -1
		}
		if !records.Key.IsNull() { // no tombstone can delete a record without a key
			list = append(list, s)
		}
	}
	if records.Err() != nil {
		return nil, false
	}
	return list, true
}

// Obsolete is the result of FindObsolete.
type Obsolete struct {
	at referencePosition

	// absent has one bit for each record that the reference lacks, by offset/64. They are in [first, end).
	absent     map[int64]uint64
	first, end int64
	// deleted has the offsets of the committed tombstones that only the reference has. Replicas compact independently,
	// so after an election the source can have a tombstone again, and with it the records that it deletes.
	deleted map[keyDigest]int64
	open    map[int64][]recordSummary // such tombstones whose marker is still to come, by producer

	log    *commitlog.Log
	batch  record.Batch    // the last one that was read from log
	unseen []recordSummary // its records that are not compared yet
}

// obsoleteMax is the number of map entries at which FindObsolete stops.
const obsoleteMax = 1 << 16

// FindObsolete compares the offsets [first, end) of the log with a reference. It stops early at the time until, or to
// limit its memory. A *MirrorFailure means that the two have different records.
func (p *Partition) FindObsolete(
	ctx context.Context,
	log *commitlog.Log,
	r Reference,
	first, end int64,
	until time.Time,
) (*Obsolete, error) {
	first = max(first, log.Offsets().LogStart)
	o := &Obsolete{
		at:      referencePosition{next: first},
		first:   first,
		log:     log,
		absent:  map[int64]uint64{},
		deleted: map[keyDigest]int64{},
		open:    map[int64][]recordSummary{},
	}
	err := r.read(ctx, p, &o.at, end, compareBytes, func(b record.Batch) (bool, error) {
		err := o.compare(b)
		withinLimits := len(o.absent)+len(o.deleted) < obsoleteMax && time.Now().Before(until)
		// The limits apply only once there is progress, or the next call would start at the same offset.
		return withinLimits || o.Next() == first, err
	})
	if o.at.next >= end {
		clear(o.open) // a tombstone expires only after its marker, so the copy has not missed these
	}
	if invariant.Enabled() {
		invariant.Assert(o.checkAbsentCompared())
	}
	return o, err
}

// checkAbsentCompared checks the records that are to be removed because the reference lacks them. Invariant: each of
// them is among the offsets that have been compared.
func (o *Obsolete) checkAbsentCompared() error {
	for word, marks := range o.absent {
		lowest := word*64 + int64(bits.TrailingZeros64(marks))
		highest := word*64 + int64(bits.Len64(marks)) - 1
		if lowest < o.first || highest >= o.at.next {
			return fmt.Errorf("the offsets %d and %d count as obsolete, but only [%d, %d) were compared",
				lowest, highest, o.first, o.at.next)
		}
	}
	return nil
}

// compare handles the offsets from o.at.next to the end of the reference's next batch.
func (o *Obsolete) compare(b record.Batch) error {
	theirs, readable := summarize(b)
	first := firstOffset(b)
	for {
		ours, ok, err := o.nextOwn(b.NextOffset())
		if err != nil {
			return err
		}
		// Of the records that only the reference has, the tombstones matter. They count once their transaction commits.
		for ; len(theirs) > 0 && (!ok || theirs[0].offset < ours.offset); theirs = theirs[1:] {
			isTombstone := theirs[0].valueBytes < 0
			if isTombstone && theirs[0].offset >= o.at.next {
				o.open[b.ProducerID()] = append(o.open[b.ProducerID()], theirs[0])
			}
		}
		switch {
		case !ok: // the log has no further record up to the end of b
			o.decideTombstones(b)
			return nil
		case len(theirs) > 0 && theirs[0] == ours:
			theirs = theirs[1:]
		case len(theirs) > 0 && theirs[0].offset == ours.offset:
			return incomplete("the source has another record at offset %d", ours.offset)
		case ours.valueBytes < 0:
		// The reference has removed this tombstone. It stays, because it may still have to delete records here.
		case ours.offset >= first && !readable:
		// The reference's batch covers this offset, and may have the record.
		case ours.offset >= first && coversLoss(b, o.batch):
		// The reference has lost the record instead of compacting it, so this may be the last copy.
		default:
			o.absent[ours.offset/64] |= 1 << (ours.offset % 64)
			o.end = ours.offset + 1
		}
	}
}

// coversLoss reports whether theirs fills offsets whose records were lost, and is not what compaction has left of ours.
func coversLoss(theirs, ours record.Batch) bool {
	sameOffsets := theirs.BaseOffset() == ours.BaseOffset() && theirs.LastOffset() == ours.LastOffset()
	// An emptied batch keeps its offsets and its producer ID, so only one without a producer looks like a placeholder.
	isRemainder := ours.ProducerID() < 0 && sameOffsets
	looksLikePlaceholder := theirs.Count() == 0 && theirs.ProducerID() < 0
	return looksLikePlaceholder && !isRemainder
}

// nextOwn returns the log's next record in [o.at.next, end).
func (o *Obsolete) nextOwn(end int64) (_ recordSummary, ok bool, _ error) {
	for {
		for len(o.unseen) > 0 && o.unseen[0].offset < end {
			s := o.unseen[0]
			o.unseen = o.unseen[1:]
			if s.offset >= o.at.next { // the comparison may start or continue inside a batch
				return s, true, nil
			}
		}
		next := max(o.at.next, o.log.Offsets().LogStart)
		if o.batch != nil {
			next = max(next, o.batch.NextOffset())
		}
		if next >= min(end, o.log.Offsets().End) {
			return recordSummary{}, false, nil
		}
		b, err := batchAt(o.log, next, commitlog.ReadLogEnd, o.batch)
		if err != nil || b == nil {
			return recordSummary{}, false, err
		}
		o.batch = b
		o.unseen, _ = summarize(b) // a batch that cannot be decoded stays, as it does in compaction
	}
}

// decideTombstones applies a producer's open tombstones, if its batch commits them or is outside a transaction.
func (o *Obsolete) decideTombstones(b record.Batch) {
	committed := !b.IsTransactional()
	if b.IsControl() {
		kind, ok := b.ControlType()
		committed = ok && kind == record.ControlCommit
	} else if !committed {
		return // the marker is still to come
	}
	// With another strategy, a tombstone at a later offset does not necessarily supersede a record.
	if committed && o.log.Config().CompactionStrategy == commitlog.CompactByOffset {
		for _, s := range o.open[b.ProducerID()] {
			o.deleted[s.key] = max(o.deleted[s.key], s.offset)
		}
	}
	delete(o.open, b.ProducerID())
}

// Next returns the offset at which the comparison must continue.
func (o *Obsolete) Next() int64 {
	next := o.at.next
	for _, tombstones := range o.open {
		next = min(next, tombstones[0].offset)
	}
	return next
}

// Removal returns the obsolete records, if there may be any. They must stay until the replica HasSuccessors.
func (o *Obsolete) Removal() (_ compaction.Removal, found bool) {
	// Below its log start offset, the reference lacks records because it has deleted them, not compacted them.
	first := max(o.first, o.at.logStart)
	end := o.end
	for _, offset := range o.deleted {
		first = o.at.logStart // a tombstone also deletes the records from before the compared offsets
		end = max(end, offset)
	}
	isObsolete := func(r *record.Reader) bool {
		absent := o.absent[r.Offset/64]&(1<<(r.Offset%64)) != 0
		return absent || o.hasLaterDeletion(r)
	}
	return compaction.Removal{First: first, End: end, Obsolete: isObsolete}, first < end
}

// hasLaterDeletion reports whether the key of the current record was deleted at a later offset.
func (o *Obsolete) hasLaterDeletion(r *record.Reader) bool {
	return len(o.deleted) > 0 && !r.Key.IsNull() && r.Offset < o.deleted[digestOfKey(r)]
}

// HasSuccessors reports whether the replica has committed all records in favor of which the reference has removed
// others. The source may have removed those in turn before they were copied, so its later compactions count too.
func (p *Partition) HasSuccessors(o *Obsolete) bool {
	committed := o.log.Offsets().HighWatermark
	s := p.State()
	inSync := slices.Contains(s.ISR, p.topic.manager.o.NodeID)
	// A successor can be anywhere below the reference's high watermark. Without it, the key would have no record here.
	reachedReference := inSync && committed >= o.at.highWatermark
	if !reachedReference {
		return false
	}
	// Only the leader fetches from the source, and sees its later compactions.
	return !s.Leading || committed >= min(p.MirrorStatus().compactedAt, p.MirrorStatus().SourceEnd)
}
