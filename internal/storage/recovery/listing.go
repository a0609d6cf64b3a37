package recovery

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	// AsideSuffix is appended to the files of a segment that is not part of the log. Kafka ignores such files.
	AsideSuffix = ".aside"

	// metadataSnapshotSuffix ends in segment.DeletedSuffix, but belongs to a KRaft snapshot and not to a segment.
	metadataSnapshotSuffix = checkpoint.SnapshotSuffix + segment.DeletedSuffix
)

// NthAsideSuffix returns the suffix for the nth file of one name that is renamed to .aside, counted from 1.
func NthAsideSuffix(n int) string {
	if n == 1 {
		return AsideSuffix
	}
	return "." + strconv.Itoa(n) + AsideSuffix
}

// A listing is the content of a partition directory, by kind of file.
type listing struct {
	names     []string    // all names, sorted
	bases     []int64     // of the .log files, ascending
	snapshots []int64     // offsets of the producer snapshots, ascending
	orphans   []string    // index files without a .log file
	indexes   []indexFile // sorted by base offset

	// Files of operations that were under way when the broker stopped.
	deleted, cleaned, swaps []string
}

// An indexFile is an offset, time or transaction index.
type indexFile struct {
	base int64
	kind segment.Kind
	name string
}

func readListing(fsys vfs.FS, dir string) (*listing, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return newListing(names), nil
}

func newListing(names []string) *listing {
	l := &listing{names: names, indexes: make([]indexFile, 0, len(names))}
	for _, name := range names {
		base, kind, suffix, ok := segment.ParseName(name)
		switch {
		case strings.HasSuffix(name, metadataSnapshotSuffix): // must not count as a deleted segment
		case strings.HasSuffix(name, segment.DeletedSuffix):
			l.deleted = append(l.deleted, name)
		case strings.HasSuffix(name, segment.CleanedSuffix):
			l.cleaned = append(l.cleaned, name)
		case strings.HasSuffix(name, segment.SwapSuffix):
			l.swaps = append(l.swaps, name)
		case !ok:
			if offset, ok := checkpoint.ParseProducersName(name); ok {
				l.snapshots = append(l.snapshots, offset)
			}
		case suffix == "" && kind == segment.LogFile:
			l.bases = append(l.bases, base)
		case suffix == "":
			l.indexes = append(l.indexes, indexFile{base, kind, name})
		}
	}
	slices.Sort(l.bases)
	slices.Sort(l.snapshots)
	slices.SortStableFunc(l.indexes, func(a, b indexFile) int { return cmp.Compare(a.base, b.base) })
	for _, f := range l.indexes {
		if !contains(l.bases, f.base) {
			l.orphans = append(l.orphans, f.name)
		}
	}
	return l
}

func logName(base int64) string { return segment.Name(base, segment.LogFile, "") }

// baseOf returns the base offset in the name of a segment's file, or -1 for another name.
func baseOf(name string) int64 {
	if base, _, _, ok := segment.ParseName(name); ok {
		return base
	}
	return -1
}

func contains[E cmp.Ordered](sorted []E, e E) bool {
	_, found := slices.BinarySearch(sorted, e)
	return found
}

// has reports whether the segment at base has an index of the given kind.
func (l *listing) has(base int64, kind segment.Kind) bool {
	compare := func(f indexFile, base int64) int { return cmp.Compare(f.base, base) }
	i, _ := slices.BinarySearchFunc(l.indexes, base, compare)
	for ; i < len(l.indexes) && l.indexes[i].base == base; i++ {
		if l.indexes[i].kind == kind {
			return true
		}
	}
	return false
}

// halfDeleted returns the base offset of the first segment that was being deleted and still has its .log file, or
// math.MaxInt64. Such a segment may have lost its indexes.
func (l *listing) halfDeleted() int64 {
	first := int64(math.MaxInt64)
	for _, name := range l.deleted {
		if base := baseOf(name); contains(l.bases, base) {
			first = min(first, base)
		}
	}
	return first
}

// hasLeftovers reports whether any segment was being deleted or replaced.
func (l *listing) hasLeftovers() bool { return len(l.deleted)+len(l.cleaned)+len(l.swaps) > 0 }

// inTransition reports whether the segment at base was being deleted or replaced, which explains missing files.
func (l *listing) inTransition(base int64) bool {
	leftovers := slices.Concat(l.deleted, l.cleaned, l.swaps)
	return slices.ContainsFunc(leftovers, func(name string) bool { return baseOf(name) == base })
}

// wasReplaced reports whether the segment at base has both an index and a deleted one, as compaction leaves it.
func (l *listing) wasReplaced(base int64) bool {
	return l.has(base, segment.IndexFile) &&
		contains(l.deleted, segment.Name(base, segment.IndexFile, segment.DeletedSuffix))
}

// lacksIndex reports whether the segment at base has a .log file but, for no known reason, no .index file.
func (l *listing) lacksIndex(base int64) bool {
	return contains(l.bases, base) && !l.has(base, segment.IndexFile) && !l.inTransition(base)
}

// usesTimeIndexes reports whether any segment has a .timeindex file, as all do since Kafka 0.10.1.
func (l *listing) usesTimeIndexes() bool {
	return slices.ContainsFunc(l.bases, func(base int64) bool { return l.has(base, segment.TimeIndexFile) })
}

// removeFiles removes files that may already be gone (KAFKA-6324).
func removeFiles(fsys vfs.FS, dir string, names []string) error {
	for _, name := range names {
		if err := fsys.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
