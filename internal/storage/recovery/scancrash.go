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
	lostEnd  []segment.AbortedTxn // old index entries whose markers were in batches that are missing at the end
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
		s.rebuildSnapshot(&c.unverified) // a snapshot at the log end, as a shutdown would have left it
	}
	return x, nil
}

// firstUnverified returns the position of the first segment whose files a crash may have left incomplete.
func (s *scanner) firstUnverified() int {
	// The recovery point can reach the end of a segment before its indexes are on disk, because a roll does not wait
	// for them. If it equals a base offset, the segment before that is therefore verified too.
	offset := min(s.options.RecoveryPoint-1, s.recoveryPoint())
	return max(0, segment.Floor(handles(s.segments), offset))
}

// begin loads the producer state at the start of segments[first], and finds where the segment before it ends.
func (c *crashScan) begin(first int) (err error) {
	o := c.options
	base := c.segments[first].base
	c.recoverFrom = base
	c.enableQuarantine(first)
	c.unverified = c.trusted.ReadOnly()
	// Later snapshots may describe batches that the crash has lost. The replay rebuilds them.
	c.dropUnverifiedSnapshots(func(offset int64) bool { return offset > base })

	before := handles(c.segments[:first])
	oldest := c.segments[0].base
	v := producer.Verifier{Segments: before, Snapshots: &c.trusted, LogStart: c.logStart, Cutoff: o.Cutoff}
	err = c.verifySnapshots(oldest, base, func(state *producer.State) (*producer.Mismatch, error) {
		// This snapshot is old, so a transaction that it has as open may have been aborted and compacted since. The
		// exceptions are those that an earlier pass has found to be still open at the log end; see findNeverBegun.
		return v.Check(state, func(offset int64) bool { return !c.hints.neverBegun[offset] })
	})
	if err == nil {
		err = c.replayProducers(before, oldest, base)
	}
	c.unverified.Offsets = slices.DeleteFunc(c.unverified.Offsets, func(offset int64) bool {
		// snapshotAt keeps a file at base as it is, so one that the steps above have dropped must not remain here.
		droppedAtBase := offset == base && c.trusted.Latest() != base
		return offset < base || droppedAtBase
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
		// Offsets are missing before this segment. It may be a stray file, or follow a loss, a gap or compaction.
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
			// The segment must be split, and the scan then starts again. The same applies to holes, below.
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
	// The log then ends at its last batch, so that a follower can fetch the missing records again.
	lacksOnlyUnsynced := !corrupt && c.isUnsyncedTail(max(found, c.logStart), base)
	return !lacksOnlyUnsynced && c.reaches(base, found, c.intact && !corrupt), nil
}

// readGap determines whether the offsets between the end of previous and the next base offset are lost.
func (c *crashScan) readGap(previous *segmentInfo, base int64) error {
	// Above the recovery point, a gap is data that had not reached the disk when later segments had. That does not hold
	// for a compacted log, nor for a gap so large that it made a roll or a split start the segment at a later offset.
	torn := previous.verified != nil && previous.verified.tornTail > 0
	fitsInSegment := base-previous.base <= maxSegmentOffsets
	unwritten := !c.options.Compact && base > c.recoveryPoint() && fitsInSegment
	if torn || unwritten {
		c.lose(c.found, base, ErrLost)
	}
	previous.EnableQuarantine(base)
	d, lost, err := c.lostEnd(previous, base)
	// An index shows that batches are missing. They are only a gap if they had not been synced and are no known loss.
	if lost && c.mayBeUnsynced(c.found) && !c.losses.overlap(c.found, base) {
		c.gaps.add(c.found, base, d.Err)
		previous.verified.lostEnd = nil
		lost = false
	}
	if c.gaps.overlap(c.found, base) {
		// A gap is not quarantined, so nothing else would notice that it held the marker of an open transaction.
		err = errors.Join(err, c.findHiddenAborts(c.found, base))
	}
	if err == nil && lost && d.End > c.producers.End {
		// The lost batches may include markers, and the producer state has not passed them yet.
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
		v.lostEnd, err = s.StoredAbortedIn(c.found, base)
		d = segment.Damage{Position: s.Size(), First: c.found, End: base, Err: segment.ErrEndLost}
		return d, len(v.lostEnd) > 0, err
	}
	d, lost, err = s.LostEnd()
	// LostEnd does not return a range that is already quarantined.
	if list := s.CorruptRanges(); len(list) > 0 && errors.Is(list[len(list)-1].Err, segment.ErrEndLost) {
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
		// The old transaction index may be the only record of the ABORT markers that the range has held.
		var err error
		if stored, err = s.StoredAbortedIn(d.First, d.End); err != nil {
			return err
		}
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
		isLost := func(offset int64) bool { return lost.overlap(offset, offset+1) }
		ok, err := producer.MayBegin(segments, t.ProducerID, t.FirstOffset, isLost)
		if err != nil {
			return err
		}
		if !ok {
			if s.hints.neverBegun == nil {
				s.hints.neverBegun = map[int64]bool{}
			}
			s.hints.neverBegun[t.FirstOffset] = true
			s.retry = true
		}
	}
	return nil
}

// restoreProducers moves the producer state past a loss at the end of the log. If the lost batches had been synced, a
// snapshot at the log end knows more than the remaining batches. If not, producers may send them again, and they must
// not count as duplicates. A log whose records were all deleted starts without producers.
func (c *crashScan) restoreProducers(x extent) error {
	if !x.newActive {
		return nil // the log ends where the replay has ended
	}
	if x.logStart == x.end {
		c.producers = producer.NewState(x.end)
		return nil
	}
	c.producers.End = x.end
	lostWereSynced := c.options.RecoveryPoint >= x.end
	if !lostWereSynced || !contains(c.unverified.Offsets, x.end) {
		return nil
	}
	state, err := c.unverified.Read(x.end)
	if state != nil { // nil for a corrupt file, in which case the replayed state stays
		c.producers = state
	}
	return err
}
