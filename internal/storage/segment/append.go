package segment

import (
	"fmt"
	"io"
	"io/fs"
	"math"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// Append writes whole batches, which must have their final offsets, to the end of the segment in a single write. The
// bytes are durable after Flush. After an error Size is unchanged, and so is the file unless the error matches ErrTorn.
// Append does not retain set and does not allocate.
func (s *Segment) Append(set []byte) error {
	if err := s.becomeWriter(); err != nil {
		return err
	}
	size := s.size.Load()
	if err := s.checkSet(set, size); err != nil {
		return err
	}
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	n, err := f.WriteAt(set, size)
	s.dirty.Store(true) // set after the write, because a concurrent Flush may have cleared the flag
	if err == nil && n < len(set) {
		err = &fs.PathError{Op: "write", Path: s.Path(LogFile), Err: io.ErrShortWrite}
	}
	if err != nil {
		return undoWrite(f, size, err)
	}
	if invariant.Enabled() {
		invariant.Assert(s.checkOnlyWriter(size))
	}
	s.size.Store(size + int64(n)) // before the indexes, so that a reader who finds an entry can read its batch
	s.indexSet(set, size)
	return nil
}

// checkOnlyWriter checks that the segment still has the size at which the caller has written.
func (s *Segment) checkOnlyWriter(size int64) error {
	if now := s.size.Load(); now != size {
		return fmt.Errorf("%s: size changed from %d to %d during an append", s.Path(LogFile), size, now)
	}
	return nil
}

// undoWrite truncates the file to size after a failed write and returns cause. The error also matches ErrTorn if the
// truncation fails, or is not attempted because the disk has failed.
func undoWrite(f *openFile, size int64, cause error) error {
	if vfs.FaultOf(cause) == vfs.DiskFault {
		return fmt.Errorf("%w: %w", ErrTorn, cause)
	}
	if err := f.Truncate(size); err != nil {
		return fmt.Errorf("%w: %w (undo: %w)", ErrTorn, cause, err)
	}
	return cause
}

// checkSet rejects a set that is not a sequence of whole batches, or whose offsets or positions do not fit the indexes.
func (s *Segment) checkSet(set []byte, size int64) error {
	if size+int64(len(set)) > math.MaxInt32 {
		return ErrFull
	}
	last := int64(-1)
	for position := 0; position < len(set); {
		f, err := parseFrame(set[position:], int64(position), int64(len(set)-position))
		if err != nil {
			return fmt.Errorf("batch at byte %d of a %d-byte record set: %w", position, len(set), err)
		}
		if f.last <= last {
			return fmt.Errorf("batch at byte %d of a record set: last offset %d is not above %d", position, f.last, last)
		}
		if err := fitsBase(f.last, s.base); err != nil {
			return fmt.Errorf("batch with offsets %d-%d, segment %d: %w", f.base, f.last, s.base, err)
		}
		last = f.last
		position += f.size
	}
	return nil
}

// indexSet adds the batches that were written at position to the indexes. Most sets are a single batch that needs no
// index entry, and those do not take the index lock.
func (s *Segment) indexSet(set []byte, position int64) {
	for len(set) > 0 {
		f, err := parseFrame(set, position, int64(len(set)))
		if err != nil {
			panic("BUG: appended set contains an invalid batch: " + err.Error())
		}
		s.stamps.add(f)
		s.indexBatch(f, writeToFiles)
		if set = set[f.size:]; len(set) == 0 {
			s.newest.Store(uint64(f.base-s.base)<<32 | uint64(position))
		}
		position = f.end()
	}
}

// A pieceAction says how the memory of accumulated index entries is freed.
type pieceAction bool

const (
	writeToFiles     pieceAction = true
	compareWithFiles pieceAction = false // for a recovery, which must not write yet
)

// indexBatch adds index entries for the batch just written, if the index interval calls for them.
func (s *Segment) indexBatch(f frame, action pieceAction) {
	if s.bytes <= int64(s.cfg.IndexIntervalBytes) {
		s.bytes += int64(f.size)
		return
	}
	s.index.Lock()
	defer s.index.Unlock()
	idx := s.idx.Load()
	largest, _ := s.stamps.largest()
	b := indexBuilder{base: s.base, cfg: &s.cfg, idx: idx, max: largest, bytes: s.bytes}
	added := b.add(f)
	if added && action == writeToFiles {
		s.maybeStorePieceLocked(idx)
	} else if added {
		s.maybeReusePieceLocked(idx)
	}
	s.bytes = b.bytes
}
