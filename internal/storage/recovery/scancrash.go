package recovery

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A verifiedSegment is the outcome of reading a whole segment after a crash.
type verifiedSegment struct {
	pending  *segment.Recovery    // the rebuilt indexes, not yet written
	end      int64                // the offset after its batches and quarantined ranges
	tornTail int64                // bytes to truncate
	aborts   []segment.AbortedTxn // derived from the markers
	stored   []segment.AbortedTxn // from the old .txnindex file
	lostEnd  []segment.AbortedTxn // those of stored whose markers were in batches that are missing at the end
	open     []segment.OpenTxn    // at the end of the segment
	closed   []segment.OpenTxn    // those that start before the segment and have their marker in it

	// What a power loss has left of unsynced writes; see findUnwritten.
	unwrittenTail bool
	holes         []segment.Damage // valid batches follow them
	fileSize      int64            // including the torn tail
}

// A crashScan reads the segments from the recovery point on.
type crashScan struct {
	*scanner
	progress   *progress
	unverified producer.Snapshots // files that may describe batches that the crash lost
	found      int64              // the offset after the batches and quarantined ranges read so far
	previous   batchEpoch         // of the last valid batch read
	hasGaps    bool               // offsets were missing before one of the batches read
	intact     bool               // the last segment read ends as a roll or a shutdown leaves it
}

// scanAfterCrash verifies every batch from the segment that contains the recovery point on.
func (s *scanner) scanAfterCrash() (x extent, err error) {
	first := s.firstUnverified()
	c := crashScan{scanner: s}
	if err := c.begin(first); err != nil {
		return x, err
	}
	n, err := c.readSegments(first)
	if err != nil || s.stopped() {
		return x, err
	}
	if err := c.excludeUnwritten(n); err != nil {
		return x, err
	}
	x = s.endAt(c.found, c.intact)
	if err := s.findNeverBegun(x.losses); err != nil || s.retry {
		return x, err
	}
	if err := c.restoreProducers(x); err != nil {
		return x, err
	}
	newest := s.newestSnapshot()
	s.dropSnapshots(func(offset int64) bool { return s.isStraySnapshot(offset, newest, x.end) }, snapshotStray)
	if s.producers.End > s.newestSnapshot() {
		s.rebuildSnapshot(&c.unverified)
	}
	return x, nil
}

// firstUnverified returns the position of the first segment whose files a crash may have left incomplete.
func (s *scanner) firstUnverified() int {
	offset := s.options.RecoveryPoint
	if s.options.SyncsInBackground {
		offset--
	}
	offset = min(offset, s.recoveryPoint())
	return max(0, segment.Floor(handles(s.segments), offset))
}

// begin loads the producer state at the start of segments[first], and finds where the segment before it ends.
func (c *crashScan) begin(first int) (err error) {
	o, base := c.options, c.segments[first].base
	c.recoverFrom = base
	c.enableQuarantine(first)
	c.unverified = c.trusted.ReadOnly()
	c.dropUnverifiedSnapshots(func(offset int64) bool { return offset > base })

	before, oldest := handles(c.segments[:first]), c.segments[0].base
	v := producer.Verifier{Segments: before, Snapshots: &c.trusted, LogStart: c.logStart, Cutoff: o.Cutoff}
	err = c.verifySnapshots(oldest, base, func(state *producer.State) (*producer.Mismatch, error) {
		return v.Check(state, func(offset int64) bool { return !c.hints.neverBegun[offset] })
	})
	if err == nil {
		err = c.replayProducers(before, oldest, base)
	}
	c.unverified.Offsets = slices.DeleteFunc(c.unverified.Offsets, func(offset int64) bool {
		return offset < base || offset == base && c.trusted.Latest() != base
	})
	c.found = base
	if err == nil && first > 0 {
		c.found, err = before[first-1].NextOffset()
	}
	return err
}

// readSegments reads the segments from position i on, and returns how many segments belong to the log. It stops
// before an empty segment with which the log does not continue.
func (c *crashScan) readSegments(i int) (n int, err error) {
	c.progress = c.options.Meter.add(handles(c.segments[i:]))
	defer c.progress.end()
	for ; i < len(c.segments); i++ {
		seg := c.segments[i]
		if i > 0 && seg.base > c.found {
			if ok, err := c.continuesAt(i, c.found, false); !ok || err != nil {
				return i, err
			}
			if err := c.readGap(c.segments[i-1], seg.base); err != nil {
				return i, err
			}
		}
		err := c.readSegment(i)
		if errors.Is(err, segment.ErrOffsetOverflow) {
			c.overflow = seg
			return i, nil
		}
		if err != nil {
			return i, fmt.Errorf("%v: recover: %w", c.options.Partition, err)
		}
		if len(seg.verified.holes) > 0 {
			c.holed = seg
			return i, nil
		}
	}
	return i, nil
}

// continuesAt reports whether a log whose batches end at found continues with segments[i]. It does if that segment or
// a later one has a batch, or if the empty segment is what a crash leaves of a roll, unless only unsynced records are
// missing before it. corrupt means that bytes follow the batches which a power loss does not explain.
func (c *crashScan) continuesAt(i int, found int64, corrupt bool) (bool, error) {
	for _, s := range c.segments[i:] {
		if ok, err := s.HasBatch(); ok || err != nil {
			return ok, err
		}
	}
	base := c.segments[i].base
	lacksOnlyUnsynced := !corrupt && c.isUnsyncedTail(max(found, c.logStart), base)
	return !lacksOnlyUnsynced && c.reaches(base, found, c.intact && !corrupt), nil
}

// readGap determines whether the offsets between the end of previous and the next base offset are lost.
func (c *crashScan) readGap(previous *segmentInfo, base int64) error {
	// Above the recovery point, a gap is data that had not reached the disk when later segments had. That does not hold
	// for a compacted log, nor for a gap so large that it made a roll or a split start the segment at a later offset.
	torn := previous.verified != nil && previous.verified.tornTail > 0
	unwritten := !c.options.Compact && base > c.recoveryPoint() && base-previous.base <= maxSegmentOffsets
	if torn || unwritten {
		c.lose(c.found, base, ErrLost)
	}
	previous.EnableQuarantine(base)
	d, lost, err := c.lostEnd(previous, base)
	if lost && c.mayBeUnsynced(c.found) && !c.losses.overlap(c.found, base) {
		c.gaps.add(c.found, base, d.Err)
		previous.verified.lostEnd, lost = nil, false
	}
	if c.gaps.overlap(c.found, base) {
		c.findHiddenAborts(c.found, base)
	}
	if err == nil && lost && d.End > c.producers.End {
		previous.corrupt = true
		err = c.applyCorruptRange(previous, d)
	}
	if c.losses.overlap(c.found, base) {
		c.producers.ApplyMissingRange(c.found, base)
	}
	return err
}

// lostEnd returns the range of batches that an index of s shows to be missing at its end. For a segment that was just
// read, only the transaction index counts here, because readSegment has checked the other two.
func (c *crashScan) lostEnd(s *segmentInfo, base int64) (d segment.Damage, lost bool, err error) {
	if v := s.verified; v != nil {
		v.lostEnd = slices.DeleteFunc(slices.Clone(v.stored), func(a segment.AbortedTxn) bool { return a.LastOffset < c.found || a.LastOffset >= base })
		return segment.Damage{Position: s.Size(), First: c.found, End: base, Err: segment.ErrEndLost}, len(v.lostEnd) > 0, nil
	}
	d, lost, err = s.LostEnd()
	if list := s.CorruptRanges(); len(list) > 0 && errors.Is(list[len(list)-1].Err, segment.ErrEndLost) { // already quarantined
		return list[len(list)-1], true, err
	}
	return d, lost, err
}

// applyCorruptRange applies a corrupt range of s to the producer state, unless the state already covers it.
func (c *crashScan) applyCorruptRange(s *segmentInfo, d segment.Damage) error {
	if d.End <= c.producers.End {
		return nil
	}
	var stored []segment.AbortedTxn
	if s.verified != nil {
		stored = s.verified.stored
	}
	t, ended, err := c.producers.ApplyCorruptRange(s.Segment, d, stored)
	if ended {
		c.producers.Complete(t) // the action ResolveTxns adds it to the index
	}
	return err
}

// findNeverBegun asks for another pass if a transaction is open at the log end but does not start in the log. The
// snapshot that recovery started from then belongs to another log. Only open transactions can show this, because
// compaction may have removed both the records and the marker of any other.
func (s *scanner) findNeverBegun(lost losses) error {
	segments := handles(s.segments)
	for _, t := range s.producers.OpenTxns() {
		if segment.Floor(segments, t.FirstOffset) < 0 || s.hints.neverBegun[t.FirstOffset] {
			continue // its start was deleted, or an earlier pass has dealt with it
		}
		ok, err := producer.MayBegin(segments, t.ProducerID, t.FirstOffset, func(offset int64) bool { return lost.overlap(offset, offset+1) })
		if err != nil {
			return err
		}
		if !ok {
			if s.hints.neverBegun == nil {
				s.hints.neverBegun = map[int64]bool{}
			}
			s.hints.neverBegun[t.FirstOffset], s.retry = true, true
		}
	}
	return nil
}

// restoreProducers moves the producer state past a loss at the end of the log. If the lost batches had been synced, a
// snapshot at the log end knows more than the remaining batches. If not, producers may send them again, and they must
// not count as duplicates. A log whose records were all deleted starts without producers.
func (c *crashScan) restoreProducers(x extent) error {
	if !x.newActive {
		return nil
	}
	if x.logStart == x.end {
		c.producers = producer.NewState(x.end)
		return nil
	}
	c.producers.End = x.end
	if c.options.RecoveryPoint < x.end || !contains(c.unverified.Offsets, x.end) {
		return nil
	}
	state, err := c.unverified.Read(x.end)
	if state != nil {
		c.producers = state
	}
	return err
}
