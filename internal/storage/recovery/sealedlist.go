package recovery

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
)

// gregor-txn-summaries lists the sealed segments that were on disk. A running log keeps that list true: it removes the
// file before a truncation or a merge takes a segment away. Kafka does not, so a listed segment may be absent because
// Kafka has compacted it. This file tells the two cases apart by the segment before the absent ones, which compaction
// rewrites. Missing segments without a predecessor look like retention, and are left to missingFront.

// readSealedList reads gregor-txn-summaries. It ignores a corrupt file and that of another log.
func (s *scanner) readSealedList() error {
	o := s.options
	if !contains(s.dir.names, checkpoint.TxnSummaries) {
		return nil
	}
	file, err := txnindex.ReadSummaryFile(o.FS, o.Dir)
	switch {
	case errors.Is(err, fs.ErrNotExist): // a running broker is replacing it
		return nil
	case errors.Is(err, checkpoint.ErrCorrupt):
		o.Logger.Info("ignoring the corrupt list of sealed segments; it will be rebuilt",
			"partition", o.Partition,
			"err", err)
		return nil
	case err != nil:
		return err
	}
	if file.TopicID == o.TopicID && file.Partition == o.Partition.Partition {
		s.sealed = file.Segments
	}
	return nil
}

// An absentRun is a run of adjacent listed segments that have no .log file, and the segments around it.
type absentRun struct {
	absent []txnindex.SealedSummary
	before txnindex.SegmentID // as it was listed
	file   *segmentInfo       // of before
	next   *segmentInfo       // the first file after it, or nil
}

// vanishedSegments returns the listed segments that had batches, and whose absence no compaction explains.
func (s *scanner) vanishedSegments() (vanished []txnindex.SegmentID) {
	for i, before := range s.sealed {
		file := s.segmentNamed(before.ID.Base)
		if file == nil {
			continue
		}
		run := absentRun{before: before.ID, file: file}
		if k := s.search(file.base + 1); k < len(s.segments) {
			run.next = s.segments[k]
		}
		later := s.sealed[i+1:]
		hasFile := func(l txnindex.SealedSummary) bool { return run.next != nil && l.ID.End > run.next.base }
		if n := slices.IndexFunc(later, hasFile); n >= 0 {
			later = later[:n]
		}
		run.absent = later
		if len(run.absent) == 0 || !s.hasVanished(run) {
			continue
		}
		for _, l := range run.absent {
			if l.ID.Size > 0 {
				vanished = append(vanished, l.ID)
			}
		}
	}
	return vanished
}

// hasVanished reports whether the segments of a run are lost, as opposed to merged into the segment before them.
func (s *scanner) hasVanished(run absentRun) bool {
	last := run.absent[len(run.absent)-1].ID
	if run.file.Size() != run.before.Size {
		return false // the file was rewritten, and may have the records now
	}
	if run.next == nil {
		return true // compaction never removes the last segment
	}
	// A merge keeps the size if it drops all records of the later segments and none of the first. Its output has the
	// modification time of the last segment that was merged.
	modified := run.file.Created()
	hasOwnTime := isSameTime(modified, run.before.Modified)
	hasTimeOfMerge := isSameTime(modified, last.Modified)
	if hasOwnTime != hasTimeOfMerge {
		return hasOwnTime
	}
	// The times are too coarse, or a copy has lost them. The rest of the directory must then be as it was listed.
	nextIsListed := run.next.base == last.End
	mayBeCompacted := s.options.Compact && slices.ContainsFunc(s.sealed, s.hasOtherSize)
	return nextIsListed && !mayBeCompacted
}

// hasOtherSize reports whether a listed segment has a file of another size.
func (s *scanner) hasOtherSize(listed txnindex.SealedSummary) bool {
	file := s.segmentNamed(listed.ID.Base)
	return file != nil && file.Size() != listed.ID.Size
}

// segmentNamed returns the segment with a base offset, or nil.
func (f *Findings) segmentNamed(base int64) *segmentInfo {
	if i := f.search(base); i < len(f.segments) && f.segments[i].base == base {
		return f.segments[i]
	}
	return nil
}

// isSameTime compares the modification time of a file with a listed one, in ns. Kafka keeps only the milliseconds of
// such a time, and archives keep only the seconds.
func isSameTime(modified time.Time, listed int64) bool {
	t := time.Unix(0, listed)
	return modified.Equal(t) || modified.Equal(t.Truncate(time.Millisecond)) || modified.Equal(t.Truncate(time.Second))
}
