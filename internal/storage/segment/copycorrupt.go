package segment

import (
	"io"
	"io/fs"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// copyChunk is the number of bytes of a corrupt range that are copied at a time.
const copyChunk = 64 << 10

// AppendCorruptRange copies a corrupt range of another segment unchanged to the end of this one and quarantines it with
// its original offsets. The range may have no bytes. The caller must then seal the segment, because appended bytes
// could make the corrupt ones look like a complete batch.
func (s *Segment) AppendCorruptRange(from *Segment, d Damage) error {
	if err := s.becomeWriter(); err != nil {
		return err
	}
	size := s.size.Load()
	if size+d.Size > math.MaxInt32 {
		return ErrFull
	}
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	err = from.ReadCorruptRange(d, func(b []byte, at int64) error {
		n, err := f.WriteAt(b, size+at)
		if err == nil && n < len(b) {
			err = &fs.PathError{Op: "write", Path: s.Path(LogFile), Err: io.ErrShortWrite}
		}
		return err
	})
	s.dirty.Store(true)
	if err != nil {
		return undoWrite(f, size, err)
	}
	if invariant.Enabled() {
		invariant.Assert(s.checkOnlyWriter(size))
	}
	s.size.Store(size + d.Size)
	s.txnsComplete.Store(false) // the range may have held an ABORT marker
	s.health.mu.Lock()
	defer s.health.mu.Unlock()
	d.Position = size
	s.health.setLocked(&s.files, append(slices.Clone(s.CorruptRanges()), d))
	return nil
}

// ReadCorruptRange reads a corrupt range in chunks and calls part with each chunk and its position within the range. It
// stops at the first error from part.
func (s *Segment) ReadCorruptRange(d Damage, part func(b []byte, at int64) error) error {
	buf := make([]byte, min(copyChunk, d.Size))
	for at := int64(0); at < d.Size; {
		b := buf[:min(int64(len(buf)), d.Size-at)]
		if err := s.ReadBytes(b, d.Position+at); err != nil {
			return err
		}
		if err := part(b, at); err != nil {
			return err
		}
		at += int64(len(b))
	}
	return nil
}
