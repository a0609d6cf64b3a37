package recovery

import (
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A segmentScan reads the batches of one segment after a crash.
type segmentScan struct {
	*crashScan
	seg          *segmentInfo
	i            int // position of seg in the log
	isLast       bool
	hasLastBatch bool  // all later segments are empty
	size         int64 // of the file
	next         int64 // position after the previous valid batch
	short        bool  // the file ends with corrupt bytes, or its indexes point past its end
}

// readSegment verifies segments[i], rebuilds its indexes in memory, and applies its batches to the producer state and
// the leader epochs.
func (c *crashScan) readSegment(i int) (err error) {
	seg := c.segments[i]
	v := &verifiedSegment{fileSize: seg.Size()}
	s := segmentScan{crashScan: c, seg: seg, i: i, isLast: i+1 == len(c.segments), size: seg.Size()}
	s.hasLastBatch = i == c.lastWithBytes()
	seg.verified = v
	c.found = max(c.found, seg.base)
	if err := c.snapshotAt(seg.base); err != nil {
		return err
	}
	nextBase := int64(math.MaxInt64)
	if !s.isLast {
		nextBase = c.segments[i+1].base
	}
	// A batch at or above the limit counts as corrupt, which is how a last batch with a corrupt header is rejected.
	limit := min(nextBase, c.hints.flippedBase)
	c.unsyncedEnd = s.isLast && c.options.Durable // a roll syncs the earlier segments of such a log
	if v.pending, err = seg.BeginRecovery(s.visit, limit, s.keepTail, s.startsTornTail); err != nil {
		return err
	}
	if s.hasLastBatch && c.hints.flippedBase != math.MaxInt64 {
		// Its checksum is valid, so a later verification would lift the quarantine, and a repair would copy the header.
		seg.PinLastRange()
	}
	if err := s.finish(nextBase); err != nil {
		return err
	}
	v.end = c.found
	v.tornTail = v.pending.Cut
	v.open = c.producers.OpenTxns()
	c.intact = !s.short && seg.Size() > 0
	c.progress.endSegment(s.size)
	return nil
}

// snapshotAt rebuilds the snapshot at a base offset. A file from before the crash that differs describes lost batches.
func (c *crashScan) snapshotAt(base int64) error {
	c.dropUnverifiedSnapshots(func(offset int64) bool { return offset >= base })
	c.producers.End = max(c.producers.End, base)
	if err := c.unverified.ResumeOpen(base, c.producers); err != nil {
		return err
	}
	switch {
	case base == c.recoverFrom && contains(c.unverified.Offsets, base):
		// The state comes from this file, which may be the only record of deleted batches. A rewrite could tear it.
		c.snapshots.rebuilt = append(c.snapshots.rebuilt, rebuiltSnapshot{offset: base})
	case base > 0 && c.producers.End == base:
		// A roll leaves a snapshot at each base offset but 0. A state that has passed base does not describe that
		// offset.
		c.rebuildSnapshot(&c.unverified)
	}
	return nil
}

// visit processes a valid batch, and the corrupt range before it if there is one.
func (s *segmentScan) visit(at segment.Located) error {
	b := at.Batch
	corruptBytes := at.Position - s.next // directly before b
	s.next = at.Position + int64(b.Size())
	endsFile := s.next == s.size
	endsLog := s.isLast && endsFile
	// A rejection restarts the scan, so it is made only once.
	alreadyRejected := s.hints.flippedBase != math.MaxInt64
	if s.hasLastBatch && endsFile && !alreadyRejected {
		if err := s.checkLastBatch(at, corruptBytes > 0); err != nil || s.retry {
			return err
		}
	}
	s.previous = epochAt(b, at.Position)
	s.hasGaps = s.hasGaps || b.BaseOffset() > s.found
	if corruptBytes > 0 {
		d := segment.Damage{
			Position: at.Position - corruptBytes,
			Size:     corruptBytes,
			First:    s.found,
			End:      b.BaseOffset(),
		}
		if err := s.applyCorruptRange(s.seg, d); err != nil {
			return err
		}
	}
	s.epochs.Recover(b)
	// The producer state already includes the batches below its end.
	if b.ProducerID() >= 0 && b.LastOffset() >= s.producers.End {
		if err := s.applyBatch(at); err != nil {
			return err
		}
	}
	s.found = b.NextOffset()
	s.producers.End = max(s.producers.End, s.found)
	if endsLog {
		if err := s.checkIndexesEnd(); err != nil {
			return err
		}
	}
	return s.progress.read(at.Position)
}

// applyBatch applies a batch with a producer ID to the producer state and to the transaction index in memory.
func (s *segmentScan) applyBatch(at segment.Located) (err error) {
	place := segment.Place{Offset: at.Batch.BaseOffset(), Segment: s.seg.Segment, Position: at.Position}
	t, ended := s.producers.Apply(at.Batch, place)
	if !ended {
		return nil
	}
	if t.Aborted {
		err = s.seg.AppendAborted(s.producers.IndexEntry(t))
	}
	if t.FirstOffset < s.seg.base {
		closed := segment.OpenTxn{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset}
		s.seg.verified.closed = append(s.seg.verified.closed, closed)
	}
	s.producers.Complete(t)
	return err
}

// checkIndexesEnd sets short if the index files point past the last batch of the log. That matters only if some source
// gives a higher log end.
func (s *segmentScan) checkIndexesEnd() error {
	if in := s.inputs(s.found, false); slices.Max(in.offsets[:]) <= s.found {
		return nil
	}
	position, offset, err := s.seg.LastIndexed()
	s.short = position >= s.size || offset >= s.found
	return err
}

// startsTornTail reports whether a corrupt range is a write that a power loss interrupted in a durable log. Valid
// batches after it were then never acknowledged either. Quarantining the range would stop consumers, or duplicate the
// batch if its producer retries it and another replica has the first copy.
func (s *segmentScan) startsTornTail(d segment.Damage) (bool, error) {
	if !s.unsyncedEnd {
		// In any other segment, valid batches after the range may have been acknowledged, and must stay.
		return false, s.findUnwritten(d)
	}
	unwritten, err := s.seg.LooksUnwritten(d, segment.AssumeFlipped)
	if err != nil {
		return false, err
	}
	// A source that shows a later offset means that the range had been synced, so it is corrupt and not torn.
	if unwritten && resolveLogEnd(s.inputs(d.First, false)).end <= d.First {
		s.short = true
		return true, nil
	}
	if !unwritten && d.Position+d.Size == s.size {
		s.unsyncedEnd = false // a power loss does not explain the end of the file, so all sources count
	}
	return false, nil
}

// keepTail reports whether the corrupt bytes at the end of the segment held records, the first of which had the offset
// first, and where those ended. They did if the log continues in the next segment, or if the log end is above them.
// Otherwise, or if they were never synced, they are a torn tail.
func (s *segmentScan) keepTail(first int64) (end int64, keep bool, err error) {
	s.short = true
	if s.seg.verified.unwrittenTail {
		return first, false, nil // a power loss has interrupted the write; see findUnwritten
	}
	if !s.isLast {
		keep, err = s.continuesAt(s.i+1, first, true)
		return s.segments[s.i+1].base, keep, err
	}
	end = resolveLogEnd(s.inputs(first, false)).end
	// Records below the log start offset were deleted, so they are no reason to keep the bytes.
	s.corruptTail = end > max(first, s.logStart)
	return end, s.corruptTail, nil
}

// finish processes what follows the last valid batch: a quarantined tail, and batches that only the old indexes know.
func (s *segmentScan) finish(nextBase int64) error {
	for _, d := range s.seg.CorruptRanges() {
		s.found = max(s.found, d.End)
		if d.Position >= s.next { // visit has applied the ranges that precede a valid batch
			if err := s.applyCorruptRange(s.seg, d); err != nil {
				return err
			}
		}
	}
	s.producers.End = max(s.producers.End, s.found)
	if s.isLast { // see findCleanEnd for why the indexes of the last segment prove nothing
		return nil
	}
	// A file that was truncated between two batches looks compacted, unless its old indexes show more.
	end, err := s.seg.IndexedEnd(s.found, nextBase)
	if end > 0 {
		cause := fmt.Errorf("%w: the indexes have entries up to offset %d", segment.ErrEndLost, end)
		s.lose(s.found, nextBase, cause)
	}
	return err
}
