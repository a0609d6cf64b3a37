package discard

import (
	"iter"
	"math"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// An Entry is a directory that is set aside.
//
// Invariant: an Entry that could not be listed completely is neither Empty nor Comparable, so it never counts as redundant.
type Entry struct {
	Note
	Path    string
	TopicID uuid.UUID // zero if unknown
	Size    int64     // of the segments and metadata snapshots, in bytes
	Err     error     // why the directory cannot be read; Size is then incomplete

	fs       vfs.FS
	segments []int64 // base offsets of those that are not empty
	// unknownFiles means that the directory has data that Batches does not yield, such as the output of a compaction.
	unknownFiles bool
}

// ReadEntry lists a directory that has the given note.
func ReadEntry(fsys vfs.FS, dir string, n Note) *Entry {
	e := &Entry{Note: n, Path: dir, fs: fsys}
	if m, err := checkpoint.ReadPartitionMetadata(fsys, filepath.Join(dir, checkpoint.PartitionMetadataFile)); err == nil {
		e.TopicID = m.TopicID
	}
	files, err := fsys.ReadDir(dir)
	e.Err = err
	for _, f := range files {
		base, kind, suffix, ok := segment.ParseName(f.Name())
		isSegment := ok && kind == segment.LogFile && suffix == ""
		if !isSegment && !slices.Contains(otherDataSuffixes, filepath.Ext(f.Name())) {
			continue
		}
		info, err := f.Info()
		if err != nil {
			e.Err = err
			continue
		}
		e.Size += info.Size()
		e.unknownFiles = e.unknownFiles || !isSegment
		// An empty segment at the log end limits the offsets of the one before it. A batch beyond them has a corrupt base offset.
		marksEnd := base == n.End && n.End > n.Start
		if isSegment && (info.Size() > 0 || marksEnd) {
			e.segments = append(e.segments, base)
		}
	}
	return e
}

// otherDataSuffixes are those of the files, other than segments, that can hold the only copy of a record.
var otherDataSuffixes = []string{checkpoint.SnapshotSuffix, segment.SwapSuffix, ".aside"}

// Empty reports whether the directory is known to hold no record.
func (e *Entry) Empty() bool { return e.Err == nil && e.Size == 0 }

// Unserved reports whether the directory may hold, or notes the loss of, committed records that the cluster should serve but does not.
func (e *Entry) Unserved() bool { return e.Reason.Unserved() && (!e.Empty() || e.Lost) }

// IsLostJournal reports whether the directory stands for a journal that was corrupt or missing.
func (e *Entry) IsLostJournal() bool {
	return e.Lost && e.Reason == Unmatched && e.Topic == checkpoint.Journal
}

// Comparable reports whether Batches yields all that is readable in the directory, and no lost records belong to it.
func (e *Entry) Comparable() bool { return e.Err == nil && !e.unknownFiles && !e.Lost }

// Batches yields the intact batches, segment by segment and starting with the last segment. It skips corrupt ranges. A
// batch is valid until the next one is yielded.
func (e *Entry) Batches() iter.Seq2[record.Batch, error] {
	return func(yield func(record.Batch, error) bool) {
		bound := int64(math.MaxInt64)
		for _, base := range slices.Backward(e.segments) {
			if !e.readSegment(base, min(bound, base+math.MaxInt32), yield) {
				return
			}
			bound = base
		}
	}
}

func (e *Entry) readSegment(base, bound int64, yield func(record.Batch, error) bool) bool {
	caches := segment.NewCaches()
	s, err := segment.Open(e.fs, e.Path, base, segment.Config{IndexIntervalBytes: 4096, Files: caches.Files, Indexes: caches.Indexes})
	if err == nil {
		defer s.Abandon()
		s.EnableQuarantine(bound)
		_, err = s.Scrub(nil)
	}
	if err != nil {
		yield(nil, err)
		return false
	}
	for b, err := range s.Batches(0, s.Size()) {
		if !yield(b.Batch, err) || err != nil {
			return false
		}
	}
	return true
}
