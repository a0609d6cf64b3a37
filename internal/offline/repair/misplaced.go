package repair

import (
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// correctMisplacedFiles handles the .log files whose batches are valid, but belong under another name or to another
// log.
func (j *job) correctMisplacedFiles(bases []int64) error {
	if !slices.ContainsFunc(j.findings, func(f check.Finding) bool { return f.Severity == check.Damage }) {
		return nil
	}
	for i, base := range bases {
		first, err := j.firstBatch(base)
		if err != nil {
			return err
		}
		home := homeOf(first, bases)
		if home < 0 || home == i {
			continue
		}
		exchanged, err := j.isExchanged(bases, i, home, first)
		if err == nil && exchanged {
			err = j.exchange(base, bases[home])
		}
		if err != nil {
			return err
		}
	}
	return j.setAsideForeignSegments(bases)
}

// homeOf returns the position of the segment that should have a batch, or -1.
func homeOf(b record.Batch, bases []int64) int {
	if b == nil {
		return -1
	}
	later, _ := slices.BinarySearch(bases, b.LastOffset()+1)
	return later - 1
}

// isExchanged reports whether the file at the position i, whose first batch belongs at home, has exchanged its name
// with that file. An empty file does not show where it belongs, so a source must then confirm the batch.
func (j *job) isExchanged(bases []int64, i, home int, first record.Batch) (bool, error) {
	info, err := j.fs.Stat(segmentPath(j.Path, bases[home], segment.LogFile))
	if err != nil {
		return false, err
	}
	if info.Size() > 0 {
		other, err := j.firstBatch(bases[home])
		return homeOf(other, bases) == i, err
	}
	for _, c := range j.copies() {
		if b, err := c.batchAt(first.LastOffset()); err != nil || logmatch.SameRecords(b, first) {
			return err == nil, err
		}
	}
	return false, nil
}

// firstBatch returns the batch at the start of a .log file, or nil if it has no valid one there.
func (j *job) firstBatch(base int64) (first record.Batch, _ error) {
	err := scanFile(j.fs, j.Path, base, func(span files.Span) bool {
		if span.Err == nil {
			first = slices.Clone(span.Batch)
		}
		return false
	})
	return first, err
}

// exchange gives two .log files each other's names. An interruption leaves one of them as an .aside file.
func (j *job) exchange(base, otherBase int64) error {
	path := segmentPath(j.Path, base, segment.LogFile)
	other := segmentPath(j.Path, otherBase, segment.LogFile)
	j.out.step(Correct, path, "it has exchanged its name with %s", filepath.Base(other))
	aside, err := j.fs.renameAside(other)
	if err == nil {
		err = j.fs.Rename(path, other)
	}
	if err == nil {
		err = j.fs.Rename(aside, path)
	}
	if err != nil {
		return err
	}
	return j.fs.SyncDir(j.Path)
}

// setAsideForeignSegments finds the .log files that belong to another log, although their batches are valid. Each is
// replaced by a loss, which the source then fills.
func (j *job) setAsideForeignSegments(bases []int64) error {
	for i, base := range bases {
		end := j.dir.recordedEnd(j.Partition)
		if i+1 < len(bases) {
			end = bases[i+1]
		}
		end = max(end, base+1) // the checkpoints may lag behind the active segment
		for _, c := range j.sameBranchCopies() {
			foreign, err := j.isForeign(c, base, end)
			if err != nil {
				return err
			}
			if !foreign {
				continue
			}
			path := segmentPath(j.Path, base, segment.LogFile)
			// The loss is recorded first, so that an interruption leaves no gap that looks like compaction.
			if err := j.recordLoss(base, end); err != nil {
				return err
			}
			aside, err := j.fs.renameAside(path)
			if err == nil {
				err = j.createEmptySegment(base)
			}
			if err != nil {
				return err
			}
			j.out.step(SetAside, path,
				"the whole file to %s: it has the batches of another log, and %s has the right ones",
				filepath.Base(aside), c.Name)
			break
		}
	}
	return nil
}

// isForeign reports whether a segment differs from a copy that has all its offsets, and a local file agrees with the
// copy.
func (j *job) isForeign(c *Copy, base, end int64) (bool, error) {
	first, err := j.firstBatch(base)
	if err != nil || first == nil {
		return false, err
	}
	index := segmentPath(j.Path, base, segment.IndexFile)
	data, err := files.Read(j.fs, index)
	if readFailure(err) != nil {
		return false, err
	}
	entries, _ := files.DecodeOffsets(data, base)
	logStart := j.dir.Offset(checkpoint.LogStartOffsets, j.Partition)
	var size int64 // of the copy's batches so far
	indexMatches := false
	for f, err := range c.walk(max(base, logStart), end, j.config.Compact) {
		if err != nil || f.Lost || logmatch.SameContent(f.Batch, first) {
			return false, err
		}
		if n := len(entries); n > 0 && f.Batch != nil && entries[n-1].Position == size {
			indexMatches = f.First <= entries[n-1].Offset && entries[n-1].Offset < f.End
		}
		size += int64(len(f.Batch))
	}
	if indexMatches && j.findings.isCorrupt(index) {
		return true, nil
	}
	path := segmentPath(j.Path, base, segment.LogFile)
	info, err := j.fs.Stat(path)
	if err != nil {
		return false, err
	}
	had, known := j.dir.Sizes[j.Partition][base]
	sizeHasChanged := known && had != info.Size()
	sizeFitsCopy := had == size || logStart > base // size lacks the batches below the log start offset
	if sizeHasChanged && sizeFitsCopy {
		return true, nil
	}
	return j.timeIndexMatches(c, base)
}

func (j *job) lastTimeEntry(base int64) (last files.TimeEntry, ok bool, _ error) {
	data, err := files.Read(j.fs, segmentPath(j.Path, base, segment.TimeIndexFile))
	entries, _ := files.DecodeTimes(data, base)
	if err != nil || len(entries) == 0 || entries[len(entries)-1].Timestamp <= 0 {
		return last, false, readFailure(err)
	}
	return entries[len(entries)-1], true, nil
}

// timeIndexMatches reports whether a segment's time index contradicts the segment, and its last entry matches the copy.
func (j *job) timeIndexMatches(c *Copy, base int64) (bool, error) {
	last, ok, err := j.lastTimeEntry(base)
	if !ok {
		return false, err
	}
	describes := func(b record.Batch) bool {
		return b != nil && b.LastOffset() == last.Offset && b.MaxTimestamp() == last.Timestamp
	}
	b, err := c.batchAt(last.Offset)
	if err != nil || !describes(b) {
		return false, err
	}
	own := false
	err = scanFile(j.fs, j.Path, base, func(span files.Span) bool {
		own = span.Err != nil || describes(span.Batch) // a corrupt batch may be the one
		return !own
	})
	return !own && err == nil, err
}
