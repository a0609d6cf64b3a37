package recovery

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

// ErrLost is the cause of a quarantined range whose bytes are gone.
var ErrLost = errors.New("records are lost")

// A loss is a range of offsets [first, end) whose records are gone together with their bytes. end is math.MaxInt64 for
// a loss that reaches the log end.
type loss struct {
	first, end int64
	cause      error
}

// losses may overlap, and may include offsets that a segment still has. Only the parts in gaps count.
type losses []loss

func (l *losses) add(first, end int64, cause error) {
	if first < end {
		*l = append(*l, loss{first, end, cause})
	}
}

// overlap reports whether any offset in [first, end) is lost.
func (l losses) overlap(first, end int64) bool {
	return slices.ContainsFunc(l, func(known loss) bool { return known.first < end && first < known.end })
}

// in returns the lost parts of the gap [first, end), sorted and merged.
func (l losses) in(first, end int64) (parts losses) {
	for _, known := range l {
		parts.add(max(first, known.first), min(end, known.end), known.cause)
	}
	slices.SortStableFunc(parts, func(a, b loss) int { return cmp.Compare(a.first, b.first) })
	merged := parts[:0]
	for _, part := range parts {
		if n := len(merged); n > 0 && part.first <= merged[n-1].end {
			merged[n-1].end = max(merged[n-1].end, part.end)
			continue
		}
		merged = append(merged, part)
	}
	return merged
}

// end returns the offset after the highest range, or 0.
func (l losses) end() (end int64) {
	for _, known := range l {
		end = max(end, known.end)
	}
	return end
}

// A LossFile is the content of gregor-losses. It is immutable, and nil if the file does not exist. The file is needed
// because nothing else distinguishes lost offsets from offsets that compaction removed.
type LossFile struct {
	table   checkpoint.LossTable
	corrupt bool // the file must be rewritten even if the table is unchanged
}

// Table returns a copy of the content.
func (f *LossFile) Table() checkpoint.LossTable {
	if f == nil {
		return checkpoint.LossTable{}
	}
	t := f.table
	t.Lost = slices.Clone(t.Lost)
	t.Unsynced = slices.Clone(t.Unsynced)
	t.Skipped = slices.Clone(t.Skipped)
	t.Reserved = slices.Clone(t.Reserved)
	return t
}

// Latest returns the last range of synced records that are lost, or the zero value.
func (f *LossFile) Latest() checkpoint.Loss {
	if f == nil || len(f.table.Lost) == 0 {
		return checkpoint.Loss{}
	}
	return f.table.Lost[len(f.table.Lost)-1]
}

// matches reports whether the file already has exactly the given content. Without ranges it must not exist.
func (f *LossFile) matches(t checkpoint.LossTable) bool {
	empty := t.Len() == 0
	if f == nil {
		return empty
	}
	if empty {
		return false // the file exists, and must be removed
	}
	return !f.corrupt && t.Equal(f.table)
}

// Replace writes the file in dir, or removes it if t has no ranges. It returns the content of the file afterwards, also
// with an error.
func (f *LossFile) Replace(fsys vfs.FS, dir string, t checkpoint.LossTable) (*LossFile, error) {
	if f.matches(t) {
		return f, nil
	}
	if t.Len() > 0 {
		if err := t.Write(fsys, filepath.Join(dir, checkpoint.Losses)); err != nil {
			return f, err
		}
		return &LossFile{table: t}, nil
	}
	if err := removeFiles(fsys, dir, []string{checkpoint.Losses}); err != nil {
		return f, err
	}
	return nil, fsys.SyncDir(dir)
}
