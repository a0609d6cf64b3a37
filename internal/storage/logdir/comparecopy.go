package logdir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// errCopyDiffers means that a future log must neither replace its live log nor be deleted in favor of it.
var errCopyDiffers = errors.New("the future log of a move differs from the log")

// A comparer compares a future log with its live log.
type comparer struct {
	live, copied       *commitlog.Log
	liveSet, copiedSet []byte // the last reads
}

// compareAt compares up to readBytes from an offset below the end of the copy, and returns the offset at which to
// continue. The logs are equal where they have the same bytes, or have both quarantined the offsets.
func (c *comparer) compareAt(offset int64) (next int64, err error) {
	var liveErr, copiedErr error
	c.liveSet, liveErr = readSet(c.live, offset, c.liveSet)
	c.copiedSet, copiedErr = readSet(c.copied, offset, c.copiedSet)
	switch {
	case liveErr != nil && !errors.Is(liveErr, record.ErrCorrupt):
		return offset, liveErr // a failed read says nothing about the contents
	case copiedErr != nil && !isCorruptLog(copiedErr):
		// The same holds for the copy, except that a missing or invalid file counts as a difference.
		return offset, copiedErr
	case liveErr != nil || copiedErr != nil:
		// A log without a quarantined range at this offset gives 0, so the logs then differ.
		next = min(quarantineEnd(liveErr), quarantineEnd(copiedErr))
	case len(c.copiedSet) > 0:
		next = commonEnd(c.liveSet, c.copiedSet)
	default: // the copy ends with a gap
		// The logs are equal only as far as the live log has no batch either.
		next = c.live.Offsets().End
		first, err := record.First(c.liveSet)
		if err == nil {
			next = first.BaseOffset()
		}
	}
	if next <= offset { // nothing at this offset is equal
		return offset, fmt.Errorf("%w at offset %d", errCopyDiffers, offset)
	}
	return next, nil
}

// readSet reads up to readBytes, or one larger batch, into buf.
func readSet(l *commitlog.Log, offset int64, buf []byte) ([]byte, error) {
	r, err := l.Read(offset, readBytes, commitlog.ReadLogEnd, segment.WholeFirst)
	defer r.Slice.Release()
	if err != nil || r.Slice.Size() == 0 {
		return buf[:0], err
	}
	buf = slices.Grow(buf[:0], r.Slice.Size())[:r.Slice.Size()]
	_, err = r.Slice.ReadAt(buf, 0)
	return buf, err
}

// quarantineEnd returns the end of the quarantined range that a read has reported, or 0.
func quarantineEnd(err error) int64 {
	corrupt, ok := errors.AsType[*segment.CorruptError](err)
	if !ok {
		return 0
	}
	return corrupt.End
}

// commonEnd returns the offset after the batches with which both sets start, or 0 if there are none.
func commonEnd(a, b []byte) (end int64) {
	for batch, err := range record.Batches(a) {
		if err != nil || !bytes.HasPrefix(b, batch) {
			break
		}
		b = b[batch.Size():]
		end = batch.NextOffset()
	}
	return end
}

// checkComplete checks what reads do not show: that the copy starts early enough, and that its open files still exist.
func checkComplete(fsys vfs.FS, live, copied *commitlog.Log) error {
	start := copied.Offsets().LocalStart()
	// The promotion would lose the oldest records of the live log.
	if start > live.Offsets().LocalStart() {
		return fmt.Errorf("%w: it starts at offset %d", errCopyDiffers, start)
	}
	for _, s := range copied.Segments() {
		if s.Size == 0 {
			continue
		}
		// A file that was removed externally stays readable through its descriptor, but its records would be lost at a
		// restart.
		_, err := fsys.Stat(filepath.Join(copied.Dir(), segment.Name(s.BaseOffset, segment.LogFile, "")))
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: %w", errCopyDiffers, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
