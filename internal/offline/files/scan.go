package files

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"math"
	"os"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	// readSize is the size of one read. It fits into the L2 cache, so the bytes are still cached when they are checked.
	readSize = 128 << 10

	// hugeBatch is the size above which a batch's checksum is verified before memory is allocated for it, because such
	// a length is usually corrupt.
	hugeBatch = 16 << 20

	// minFrame is the size of a batch header up to and including the magic byte.
	minFrame = 17
)

// A Span is a byte range of a file of batches: either one batch, or bytes that are not a batch.
type Span struct {
	Position, End int64
	Batch         record.Batch // nil if the bytes are not a batch; valid until the next call to Next
	Err           error        // nil for a valid batch
	Records       error        // the error in its records; see CheckRecords
}

// A Scanner reads a file of batches sequentially. After invalid bytes it resumes at the next valid batch. It reads
// ahead into a single buffer.
type Scanner struct {
	file     vfs.File
	size     int64 // size of the file when it was opened
	position int64 // position of the next span
	base     int64 // smallest offset that may occur
	last     int64 // last offset seen, base-1 before the first

	buf   []byte
	start int64 // position of buf[0]

	records bool                // also validate the records of v2 batches
	at      record.Verification // state of the batch that batchAt read last

	// searched counts the bytes that were checksummed in search of a valid batch. The total is limited, because a
	// crafted file could otherwise make the search take quadratic time.
	searched int64
}

// OpenScanner opens a file of batches. base is the smallest offset that may occur.
func OpenScanner(fsys vfs.FS, path string, base int64) (*Scanner, error) {
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	s := &Scanner{file: f, size: size, base: base, last: base - 1}
	if b, ok := buffers.Get().(*[]byte); ok {
		s.buf = (*b)[:0]
	}
	return s, nil
}

// CheckRecords makes Next also validate the records of v2 batches, while their bytes are still in the CPU cache.
func (s *Scanner) CheckRecords() { s.records = true }

// Size returns the size of the file at the last open or Reread, reduced by Limit.
func (s *Scanner) Size() int64 { return s.size }

// Position returns the position of the next span.
func (s *Scanner) Position() int64 { return s.position }

// Limit restricts the scan to the first size bytes, and reports whether the file is longer.
func (s *Scanner) Limit(size int64) bool {
	cut := size < s.size
	s.size = min(s.size, size)
	return cut
}

// Grown reports whether the file has grown since its size was read.
func (s *Scanner) Grown() bool {
	size, err := s.file.Size()
	return err == nil && size > s.size
}

// Reread refreshes the size of the file and moves back to a position.
func (s *Scanner) Reread(position int64) error {
	size, err := s.file.Size()
	if err != nil {
		return err
	}
	s.size, s.position, s.buf = size, position, s.buf[:0]
	return nil
}

// buffers holds the buffers of closed scanners, because most scanners read only one segment.
var buffers sync.Pool

// Close closes the file and invalidates all batches that the scanner has returned.
func (s *Scanner) Close() error {
	if cap(s.buf) > 0 && cap(s.buf) <= hugeBatch {
		buffers.Put(&s.buf)
	}
	return s.file.Close()
}

// Next returns the next span, or io.EOF after the last one. Any other error is a read error.
func (s *Scanner) Next() (Span, error) {
	if s.position >= s.size {
		return Span{}, io.EOF
	}
	b, bad, err := s.batchAt(s.position)
	if err != nil {
		return Span{}, err
	}
	sp := Span{Position: s.position, Batch: b, Err: bad}
	switch {
	case bad == nil:
		sp.End = sp.Position + int64(len(b))
		s.last = b.LastOffset()
		if s.records && b.Magic() == 2 {
			sp.Records = s.at.Records(b, record.Unlimited)
		}
	case b != nil && s.credible(sp.Position+int64(len(b))):
		sp.End = sp.Position + int64(len(b))
		sp.Batch, err = s.bytes(sp.Position, len(b)) // the lookahead may have moved the buffer
	default:
		sp.Batch = nil
		sp.End, err = s.search(s.position + 1)
	}
	s.position = sp.End
	return sp, err
}

// batchAt returns the batch at a position. bad is the reason why it is invalid. If only its checksum is wrong, the
// batch is returned too, unless it is huge.
func (s *Scanner) batchAt(position int64) (b record.Batch, bad, err error) {
	left := s.size - position
	head, err := s.bytes(position, int(min(left, record.HeaderSize)))
	if err != nil {
		return nil, nil, err
	}
	size, bad := frame(head, left)
	if bad != nil {
		return nil, bad, nil
	}
	if size > hugeBatch {
		if bad, err = s.verifyHuge(position, size); bad != nil || err != nil {
			return nil, bad, err
		}
	}
	s.at = record.Verification{}
	for {
		b := record.Batch(s.here(position, size))
		s.at.More(b)
		if len(b) == size {
			return b, s.at.CRC(b), nil
		}
		if err := s.more(position, size); err != nil {
			return nil, nil, err
		}
	}
}

// frame returns the size of the batch that begins with head. left is the number of bytes that remain in the file.
func frame(head []byte, left int64) (size int, err error) {
	if left < minFrame {
		return 0, fmt.Errorf("%d bytes are too few for a batch%s", left, zeros(head))
	}
	length := int64(int32(binary.BigEndian.Uint32(head[8:])))
	magic := head[16]
	least := int64(14)
	switch magic {
	case 1:
		least = 22
	case 2:
		least = record.HeaderSize - record.LogOverhead
	}
	switch {
	case length < least && length == 0 && magic == 0:
		return 0, fmt.Errorf("not a batch%s", zeros(head))
	case magic > 2:
		return 0, fmt.Errorf("unknown magic %d", int8(magic))
	case length < least:
		return 0, fmt.Errorf("batch length %d is below the minimum of %d", length, least)
	case record.LogOverhead+length > left:
		return 0, fmt.Errorf("batch of %d bytes is truncated: the file ends after %d of them", record.LogOverhead+length, left)
	}
	return int(record.LogOverhead + length), nil
}

func zeros(b []byte) string {
	for _, c := range b {
		if c != 0 {
			return ""
		}
	}
	return " (all zeros)"
}

// bytes returns n bytes at a position, which must be within the file. They are valid until the next call.
func (s *Scanner) bytes(position int64, n int) ([]byte, error) {
	for {
		if b := s.here(position, n); len(b) == n {
			return b, nil
		}
		if err := s.more(position, n); err != nil {
			return nil, err
		}
	}
}

// here returns the buffered prefix of the n bytes at a position.
func (s *Scanner) here(position int64, n int) []byte {
	skip := position - s.start
	if skip < 0 || skip >= int64(len(s.buf)) {
		return nil
	}
	end := min(skip+int64(n), int64(len(s.buf)))
	return s.buf[skip:end:end]
}

// more reads the next piece of the n bytes at a position into the buffer.
func (s *Scanner) more(position int64, n int) error {
	kept := s.here(position, len(s.buf))
	if position+int64(n) > s.start+int64(cap(s.buf)) || len(kept) == 0 {
		if cap(s.buf) < n {
			s.buf = make([]byte, 0, n+readSize)
		}
		s.buf = s.buf[:copy(s.buf[:cap(s.buf)], kept)]
		s.start = position
	}
	end := s.start + int64(len(s.buf))
	ahead := s.size - end
	if n > readSize { // read only up to the next header, because any more would have to be copied
		ahead = min(ahead, position+int64(n)+record.HeaderSize-end)
	}
	piece := s.buf[len(s.buf):cap(s.buf)]
	piece = piece[:min(int64(len(piece)), readSize, ahead)]
	got, err := s.file.ReadAt(piece, end)
	s.buf = s.buf[:len(s.buf)+got]
	switch {
	case got == len(piece):
		return nil
	case err == nil || err == io.EOF:
		return fmt.Errorf("%s: file was truncated while it was being read: %w", s.file.Name(), io.ErrUnexpectedEOF)
	}
	return err
}

// verifyHuge verifies the checksum of a batch without buffering all of it.
func (s *Scanner) verifyHuge(position int64, size int) (bad, err error) {
	head, err := s.bytes(position, record.HeaderSize)
	if err != nil {
		return nil, err
	}
	var sum hash.Hash32 = crc32.NewIEEE()
	skip := 16
	if head[16] == 2 {
		sum, skip = crc32c.New(), 21
	}
	want := binary.BigEndian.Uint32(head[skip-4:])
	for from, end := position+int64(skip), position+int64(size); from < end; {
		b, err := s.bytes(from, int(min(readSize, end-from)))
		if err != nil {
			return nil, err
		}
		sum.Write(b)
		from += int64(len(b))
	}
	if got := sum.Sum32(); got != want {
		return fmt.Errorf("crc %08x, want %08x", got, want), nil
	}
	return nil, nil
}

// credible reports whether a batch may end at a position, because a valid batch or the end of the file follows.
func (s *Scanner) credible(position int64) bool {
	if position == s.size {
		return true
	}
	b, bad, err := s.batchAt(position)
	return err == nil && bad == nil && s.fits(b.BaseOffset())
}

func (s *Scanner) fits(offset int64) bool {
	return offset > s.last && offset-s.base <= math.MaxInt32
}

// search returns the position of the first valid batch at or after from, or the size of the file if there is none.
func (s *Scanner) search(from int64) (int64, error) {
	for from < s.size {
		window, err := s.bytes(from, int(min(readSize, s.size-from)))
		if err != nil {
			return 0, err
		}
		n := len(window) - minFrame + 1
		for i := range n {
			if window[i+16] > 2 || !s.candidate(window[i:], s.size-from-int64(i)) {
				continue
			}
			position := from + int64(i)
			b, bad, err := s.batchAt(position)
			if err != nil || bad == nil {
				return position, err
			}
			if s.searched += int64(len(b)); s.searched > max(s.size, 64<<20) {
				return s.size, nil
			}
			if window, err = s.bytes(from, len(window)); err != nil {
				return 0, err
			}
		}
		if n <= 0 {
			break
		}
		from += int64(n)
	}
	return s.size, nil
}

func (s *Scanner) candidate(head []byte, left int64) bool {
	if !s.fits(int64(binary.BigEndian.Uint64(head))) {
		return false
	}
	_, err := frame(head, left)
	return err == nil
}
