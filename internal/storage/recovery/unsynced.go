package recovery

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// This file has the rules for records that a power loss has taken before they were synced. Their offsets are a gap, and
// are not quarantined. The log ends after its last valid batch, and gregor-losses lists the gaps until the replica has
// either fetched their records or continued after them; see commitlog.Log.ContinueAt.

// mayBeUnsynced reports whether a power loss explains that the records from an offset on are missing. In a durable log,
// the recovery point is only a lower limit for what was synced, so startsTornTail decides instead.
func (f *Findings) mayBeUnsynced(offset int64) bool {
	o := f.options
	return !o.Clean && !o.Durable && offset >= o.RecoveryPoint
}

// isUnsyncedTail reports whether the offsets [first, end), which no batch follows, are a gap.
func (f *Findings) isUnsyncedTail(first, end int64) bool {
	// A loss that an earlier startup has stored concerns synced records, and must not become a gap.
	afterKnownLosses := f.lossFile.Latest().End <= first
	return first < end && f.mayBeUnsynced(first) && afterKnownLosses
}

// lose records that the offsets [first, end) are missing at the end of a segment.
func (s *scanner) lose(first, end int64, cause error) {
	// A known loss must not become a gap, which consumers would skip without an error.
	if s.mayBeUnsynced(first) && !s.losses.overlap(first, end) {
		s.gaps.add(first, end, cause)
	} else {
		s.losses.add(first, end, cause)
	}
}

// findUnwritten checks whether a corrupt range of a segment is a write that a power loss has interrupted.
func (s *segmentScan) findUnwritten(d segment.Damage) error {
	endsFile := d.Position+d.Size == s.size
	// A range inside the file is removed by starting a new segment at the batch after it. That needs free space, and is
	// done only if the range has held offsets.
	canSplitAfter := d.First != d.End && !s.cannotSplit
	removable := endsFile || canSplitAfter
	// Offsets below the log start offset were deleted, so it does not matter whether they had been synced.
	if !s.mayBeUnsynced(max(d.First, s.logStart)) || !removable {
		return nil
	}
	unwritten, err := s.seg.LooksUnwritten(d, segment.AssumeTorn)
	switch v := s.seg.verified; {
	case endsFile:
		v.unwrittenTail = unwritten
	case unwritten:
		v.holes = append(v.holes, d)
	}
	return err
}

// findHiddenAborts finds the open transactions whose ABORT marker a transaction index has in the gap [first, end).
// Their outcome must be recorded, or the producer's next marker could commit them. A leader syncs the ABORT markers of
// transaction version 1, but followers and earlier releases do not.
func (c *crashScan) findHiddenAborts(first, end int64) error {
	hasAborted := map[int64]bool{} // by producer ID
	for _, s := range c.segments {
		if s.verified == nil {
			continue
		}
		inGap, err := s.StoredAbortedIn(first, end)
		if err != nil {
			return err
		}
		for _, a := range inGap {
			hasAborted[a.ProducerID] = true
		}
	}
	for _, t := range c.producers.OpenTxns() {
		if !hasAborted[t.ProducerID] {
			continue
		}
		txn := txnindex.Undecided{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset, EndOffset: end}
		var added bool
		c.recorded, added = c.recorded.WithAbort(txn)
		// Only a new entry asks for another scan, because that scan finds the same abort again.
		c.hiddenAborts = c.hiddenAborts || added
	}
	return nil
}

// excludeUnwritten takes the segments from position n on out of the log. They have no batch. Those that a roll has
// created show how far the log had come.
func (c *crashScan) excludeUnwritten(n int) error {
	for _, seg := range c.segments[n:] {
		wholeFile := segment.Damage{Size: seg.Size(), First: seg.base}
		unwritten, err := seg.LooksUnwritten(wholeFile, segment.AssumeFlipped)
		switch {
		case err != nil:
			return err
		case unwritten && c.reaches(seg.base, c.found, c.intact):
			// The file has no data and is removed. Its base offset was reached, and must not be assigned again.
			c.end.offsets[fromSegment] = max(c.end.offsets[fromSegment], seg.base)
			c.unwritten = append(c.unwritten, seg.base)
			seg.Abandon()
		default:
			// Its bytes may be corrupt records, or it is not from this log. It is renamed and not removed.
			const why = "it has no batch, and the log did not reach its base offset"
			c.foreign = append(c.foreign, foreignFile{seg, why})
		}
	}
	c.segments = c.segments[:n]
	return nil
}

// unsyncedRanges returns the gaps that lie after the last batch of a segment. The last one may be beyond the log end.
func (f *Findings) unsyncedRanges(x extent) (gaps losses) {
	for i, s := range f.segments[:x.kept] {
		end := x.endOf(f.segments, i)
		// Where a loss follows the same batch, no gap is listed, because a gap would let consumers skip offsets.
		if x.gaps.overlap(s.base, end) && !x.losses.overlap(s.end, end) {
			gaps = append(gaps, x.gaps.in(max(s.end, x.logStart), end)...)
		}
	}
	if reached := x.gaps.end(); reached > x.end {
		gaps.add(x.end, reached, nil)
	}
	return gaps
}

// splitAtHoles copies the bytes after each hole of a segment to a segment of their own, so that all holes become torn
// tails, which the next scan truncates. It begins with the last hole: the copied batches are then beyond the offsets of
// the original segment, and count as part of its torn tail if a crash interrupts the split.
func (a *applier) splitAtHoles(s *segmentInfo) error {
	end := s.verified.fileSize
	for _, hole := range slices.Backward(s.verified.holes) {
		if invariant.Enabled() {
			invariant.Assert(a.checkNewBase(s, hole.End))
		}
		start := hole.Position + hole.Size
		err := a.copyPart(s.base, start, end, hole.End)
		if vfs.IsFull(err) {
			// A full disk must not prevent startup. The next scan quarantines the remaining holes.
			a.f.cannotSplit = true
			return nil
		}
		if err != nil {
			return err
		}
		end = start
	}
	return nil
}

// checkNewBase checks that a part of s starts between s and the next segment, so that its file replaces neither.
func (a *applier) checkNewBase(s *segmentInfo, base int64) error {
	if next := a.f.nextBase(s.base); base <= s.base || base >= next {
		return fmt.Errorf("%v: a part of segment %d would start at offset %d, and the next segment starts at %d",
			a.Partition, s.base, base, next)
	}
	return nil
}

// copyPart makes the bytes [start, end) of the segment at from the segment at base.
func (a *applier) copyPart(from, start, end, base int64) error {
	source, err := a.FS.OpenFile(filepath.Join(a.Dir, logName(from)), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer source.Close()
	path := filepath.Join(a.Dir, logName(base))
	// The copy gets its name only when it is durable. After a crash, recovery removes a .cleaned file.
	part, err := a.FS.OpenFile(path+segment.CleanedSuffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, filemode.File)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(part, 0), io.NewSectionReader(source, start, end-start))
	if err := errors.Join(err, part.Sync(), part.Close()); err != nil {
		return errors.Join(err, a.FS.Remove(path+segment.CleanedSuffix))
	}
	if err := a.FS.Rename(path+segment.CleanedSuffix, path); err != nil {
		return err
	}
	return a.FS.SyncDir(a.Dir)
}
