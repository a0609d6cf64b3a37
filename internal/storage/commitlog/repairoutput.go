package commitlog

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// repairSegmentsMax limits the segments that replace one. In a topic that is no longer compacted, every gap that
// compaction has left in the source looks like a loss.
const repairSegmentsMax = 1000

// repairSegmentBytes ends an output segment, because one loss can span more missing segments than fit in one file.
const repairSegmentBytes = 1 << 30

// A segmentRepair writes new segments from the valid batches of an old one and the batches of a RepairSource. Offsets
// that stay lost end a segment, because a loss is recognized only between two segments. The output has no corrupt
// bytes, because recovery trusts the batch headers of a .swap file.
type segmentRepair struct {
	log       *Log
	source    RepairSource
	fillings  func(first, end int64) iter.Seq2[Filling, error] // of Log.Rewrite; set instead of source
	logStart  int64
	compacted bool

	out  []*segment.Segment
	next int64          // offset after the last batch or loss
	lost segment.Damage // the loss after the last batch, if Err is set

	incomplete   []segment.Damage // the old ranges of which some offsets stay lost
	markersKnown []segment.Damage // those restored with all their markers, so that the batches show all outcomes

	producers bool           // the repair affects the producer state or the outcome of transactions
	epochs    []int32        // of the repaired batches that the leader epoch cache does not describe
	obsolete  []UndecidedTxn // entries of gregor-transactions that the repair makes obsolete
}

func (m *segmentRepair) copy(old *segment.Segment) error {
	m.next = old.BaseOffset()
	if err := m.startSegment(); err != nil {
		return err
	}
	position := int64(0)
	for _, d := range old.CorruptRanges() {
		if err := m.copyIntact(old, position, d.Position); err != nil {
			return err
		}
		if err := m.fill(old, d); err != nil {
			return rangeError(d, err)
		}
		position = d.Position + d.Size
	}
	if err := m.copyIntact(old, position, old.Size()); err != nil {
		return err
	}
	m.quarantineLoss()
	m.obsolete = m.log.txns.Recorded().EndingIn(m.markersKnown)
	m.producers = m.producers || len(m.obsolete) > 0
	return m.seal(old)
}

func (m *segmentRepair) copyIntact(old *segment.Segment, from, to int64) error {
	for located, err := range old.Batches(from, to) {
		if err == nil {
			err = located.Batch.Verify()
		}
		if err == nil {
			err = m.add(located.Batch)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fill writes the source's batches for the offsets of a corrupt range.
func (m *segmentRepair) fill(old *segment.Segment, d segment.Damage) error {
	size := int64(0)
	count := int64(0)
	complete := true
	mayHaveGrown := false
	mayLackMarker := false
	// The source may have deleted the offsets below the log start, and the output already has those below m.next.
	for p, err := range m.pieces(max(d.First, m.logStart, m.next), d.End) {
		switch {
		case err != nil:
		case p.lost:
			complete = false
			m.lose(p, d.Err)
		case p.first < m.next: // the batch overlaps one that is already in the output
			err = boundaryError(p.batch)
		case p.batch != nil:
			complete = complete && !givesUp(p.batch, d)
			size += int64(p.batch.Size())
			count += p.recordCount()
			_, hasHorizon := p.batch.DeleteHorizon()
			mayHaveGrown = mayHaveGrown || hasHorizon
			if !m.producers && !p.replayed {
				m.producers = m.log.changesProducers(p.batch)
			}
			if m.log.lacksEpochOf(p.batch) && !slices.Contains(m.epochs, p.batch.LeaderEpoch()) {
				m.epochs = append(m.epochs, p.batch.LeaderEpoch())
			}
			err = m.add(p.batch)
		}
		if err != nil {
			return err
		}
		// Where the source has no record, its compaction may have removed a marker that this replica still needs.
		hasNoRecords := p.batch == nil || p.batch.Count() == 0
		if m.compacted && hasNoRecords {
			mayLackMarker = true
		}
	}
	// A source that is less compacted than this replica would bring deleted keys back. An empty batch cannot do that.
	copiedCompacted := m.source != nil && m.compacted && count > 0
	larger := d.Size > 0 && size > d.Size // a loss has no bytes to compare with
	// A batch also grows when compaction sets its delete horizon. Only the record count tells then.
	hasMoreRecords := func() bool { return !mayHaveGrown || count > recordsIn(old, d) }
	switch {
	case copiedCompacted && larger && hasMoreRecords(): // their tombstones may already be gone here
		return fmt.Errorf("%w: it has records that compaction has removed from this replica", ErrNotRepaired)
	case !complete:
		m.incomplete = append(m.incomplete, d)
	case !mayLackMarker:
		m.markersKnown = append(m.markersKnown, d)
	}
	return nil
}

// givesUp reports whether a batch only covers the offsets of a range whose loss was accepted, so that the corrupt bytes
// are still all that is left of its records.
func givesUp(b record.Batch, d segment.Damage) bool {
	isFiller := b.Count() == 0 && b.MaxTimestamp() < 0 && b.ProducerID() < 0
	return isFiller && d.Size != int64(b.Size()) // a range of the same size has no room for records
}

// pieces yields what replaces the offsets [first, end).
func (m *segmentRepair) pieces(first, end int64) iter.Seq2[repairPiece, error] {
	if m.source != nil {
		return m.source.pieces(first, end, m.compacted)
	}
	return func(yield func(repairPiece, error) bool) {
		for f, err := range m.fillings(first, end) {
			p := repairPiece{
				first:    f.First,
				end:      f.End,
				batch:    f.Batch,
				lost:     f.Lost,
				replayed: f.Replayed,
			}
			if !yield(p, err) {
				return
			}
		}
	}
}

// recordCount returns the number of records in the piece's batch, or an upper limit for a compressed legacy message.
func (p repairPiece) recordCount() int64 {
	if p.batch.Count() < 0 {
		return p.end - p.first
	}
	return int64(p.batch.Count())
}

// recordsIn returns the record count in the first batch header of a corrupt range, or 0 if that header is not
// plausible. The size alone does not show that a replica has more records: a batch also grows when compaction sets its
// delete horizon.
func recordsIn(s *segment.Segment, d segment.Damage) (count int64) {
	d.Size = min(d.Size, record.HeaderSize)
	err := s.ReadCorruptRange(d, func(b []byte, _ int64) error {
		header := record.Batch(b)
		if len(b) != record.HeaderSize || header.Magic() != 2 { // only a whole v2 header has a count
			return nil
		}
		startsInRange := header.BaseOffset() >= d.First && header.BaseOffset() < d.End
		if startsInRange {
			count = int64(header.Count())
		}
		return nil
	})
	if err != nil || count > d.End-d.First { // each record needs an offset, so the count itself is corrupt
		return 0
	}
	return count
}

// lose starts or extends the loss after the last batch. cause is that of the old range.
func (m *segmentRepair) lose(p repairPiece, cause error) {
	// SkippedIn and retention still need to recognize a skipped range. Any other cause describes bytes that are now
	// gone.
	if !errors.As(cause, new(lostOnLeader)) {
		cause = recovery.ErrLost
	}
	if m.lost.Err == nil {
		m.lost = segment.Damage{First: p.first, Err: cause}
	}
	m.lost.End, m.next = p.end, p.end
}

func (m *segmentRepair) quarantineLoss() {
	if m.lost.Err != nil {
		m.out[len(m.out)-1].AddLoss(m.lost.First, m.lost.End, m.lost.Err)
		m.lost = segment.Damage{}
	}
}

func (m *segmentRepair) add(b record.Batch) error {
	followsLoss := m.lost.Err != nil // a loss is recognized only between two segments
	if followsLoss || m.out[len(m.out)-1].Size() >= repairSegmentBytes {
		m.quarantineLoss()
		if err := m.startSegment(); err != nil {
			return err
		}
	}
	m.next = b.NextOffset()
	return m.out[len(m.out)-1].Append(b)
}

func (m *segmentRepair) startSegment() error {
	if len(m.out) == repairSegmentsMax {
		return fmt.Errorf("%w, in %d or more separate ranges", ErrGap, repairSegmentsMax)
	}
	s, err := m.log.CreateCleaned(m.next)
	if err == nil {
		m.out = append(m.out, s)
	}
	return err
}

// seal completes the new segments. Each gets its part of the old transaction index, which the first reader verifies.
func (m *segmentRepair) seal(old *segment.Segment) error {
	aborted, _, err := old.StoredAborted()
	modified, timeErr := old.ModTime()
	if err := errors.Join(err, timeErr); err != nil {
		return err
	}
	for i, s := range m.out {
		// An entry belongs to the segment of its marker.
		endsElsewhere := func(a segment.AbortedTxn) bool { return max(0, segment.Floor(m.out, a.LastOffset)) != i }
		part := slices.DeleteFunc(slices.Clone(aborted), endsElsewhere)
		if len(part) > 0 {
			err = s.ReplaceAborted(part)
		}
		s.InvalidateTxnIndex()
		// Retention may use the time of the file, so a repair must not renew it.
		if err := errors.Join(err, s.Seal(), s.Flush(), s.SetModTime(modified)); err != nil {
			return err
		}
	}
	return nil
}
