package compaction

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A source reads and validates the batches of a segment in chunks. It skips quarantined ranges.
type source struct {
	commitlog.CleanSegment
	position int64 // file position of the next read
	last     int64 // last offset read
	buf      []byte
	size     int // normal size of buf; it is smaller for a small segment, and grows for a larger batch
	large    int // a batch length above this may be corrupt

	corrupt  bool // a corrupt range was skipped
	scrubbed bool
}

// open positions the source in segment s. The position must be the start of a batch.
func (r *source) open(s commitlog.CleanSegment, position int64) {
	r.CleanSegment = s
	r.position = position
	r.last = s.BaseOffset() - 1
	r.corrupt = false
	r.scrubbed = false
	need := int(min(int64(r.size), s.Bytes))
	hasGrown := len(r.buf) > r.size // for a large batch of an earlier segment
	if len(r.buf) < need || hasGrown {
		r.buf = make([]byte, need)
	}
}

var (
	errCorruptSegment = errors.New("segment is corrupt")
	errNotQuarantined = errors.New("invalid batch that a scrub of the segment did not quarantine")
)

// next returns the next chunk of consecutive whole batches, all with valid checksums. The chunk is valid until the next
// call. After the last batch, next returns io.EOF.
func (r *source) next() ([]byte, error) {
	for {
		if err := r.skipQuarantined(); err != nil {
			return nil, err
		}
		chunk, err := r.read()
		if len(chunk) > 0 || err == io.EOF {
			return chunk, err
		}
		if !errors.Is(err, errCorruptSegment) {
			return nil, err
		}
		// The scrub quarantines the invalid bytes, so that the next attempt skips them.
		if err := r.scrub(); err != nil {
			return nil, err
		}
	}
}

// skipQuarantined advances past the quarantined range at the current position, if there is one.
func (r *source) skipQuarantined() error {
	for _, d := range r.CorruptRanges() {
		if d.Position <= r.position && r.position < d.Position+d.Size {
			r.position = d.Position + d.Size
			r.corrupt = true
		}
	}
	if r.position >= r.Bytes {
		r.corrupt = r.corrupt || len(r.CorruptRanges()) > 0 // a range whose bytes are missing has size 0
		return io.EOF
	}
	return nil
}

// scrub has the segment verify its batches and quarantine corrupt ranges. It scrubs each segment only once: a batch
// that is invalid but still not quarantined after that cannot be skipped, and is an error.
func (r *source) scrub() error {
	if r.scrubbed {
		return &segment.CorruptError{
			Path:     r.Path(segment.LogFile),
			Position: r.position,
			Offset:   r.last + 1,
			Err:      errNotQuarantined,
		}
	}
	r.scrubbed = true
	_, err := r.Scrub(nil)
	return err
}

// read returns the valid batches at the current position, or errCorruptSegment if there are none.
func (r *source) read() ([]byte, error) {
	n := int(min(int64(len(r.buf)), r.Bytes-r.position))
	if err := r.fill(n); err != nil {
		return nil, err
	}
	good, err := r.goodBatches(r.buf[:n])
	if firstExceedsBuffer := good == 0 && err == record.ErrShort; firstExceedsBuffer {
		size, ok := r.sizeOfBatch(n)
		if !ok {
			return nil, errCorruptSegment
		}
		r.buf = make([]byte, size) // open restores the normal size
		if err := r.fill(size); err != nil {
			return nil, err
		}
		good, err = r.goodBatches(r.buf)
	}
	if good == 0 {
		return nil, errors.Join(errCorruptSegment, err)
	}
	// If invalid bytes follow the good ones, the next read starts at them and reports them.
	r.position += int64(good)
	return r.buf[:good], nil
}

func (r *source) fill(n int) error {
	err := r.ReadBytes(r.buf[:n], r.position)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF // the caller would take io.EOF for the end of the segment, and drop the rest
	}
	return err
}

// sizeOfBatch returns the size of the batch whose first n bytes are in the buffer. ok is false if the batch extends
// past the end of the file, or if it is unusually large and no scrub has confirmed its length yet. A valid batch may
// exceed the current max.message.bytes (KAFKA-6834).
func (r *source) sizeOfBatch(n int) (size int, ok bool) {
	if n < record.LogOverhead {
		return 0, false
	}
	size = record.LogOverhead + int(int32(binary.BigEndian.Uint32(r.buf[8:])))
	if int64(size) > r.Bytes-r.position {
		return 0, false
	}
	return size, size <= r.large || r.scrubbed
}

// goodBatches returns the length of the prefix of b that consists of batches with valid checksums and offsets, and the
// error for the bytes that follow.
func (r *source) goodBatches(b []byte) (n int, err error) {
	for n < len(b) {
		batch, err := record.First(b[n:])
		if err == nil {
			err = batch.Verify()
		}
		if err == nil {
			err = r.checkOffsets(batch)
		}
		if err != nil {
			return n, err
		}
		r.last = batch.LastOffset()
		n += len(batch)
	}
	return n, nil
}

// checkOffsets returns an error if a batch does not end between the previous one and the end of the segment. The
// checksum does not cover the base offset.
func (r *source) checkOffsets(b record.Batch) error {
	last := b.LastOffset()
	isInOrder := last > r.last && last >= b.BaseOffset()
	isInSegment := last < r.Next
	if isInOrder && isInSegment {
		return nil
	}
	return fmt.Errorf("batch has invalid last offset %d; the previous batch ends at %d", last, r.last)
}
