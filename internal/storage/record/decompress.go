package record

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// DefaultMaxDecompressed is the default limit on the decompressed size of one batch's records. The broker passes
// Unlimited instead, because its memory use does not depend on the decompressed size.
const DefaultMaxDecompressed = 128 << 20

// Unlimited disables a limit on decompressed bytes.
const Unlimited = math.MaxInt

const (
	// streamPiece is how much a stream decompresses ahead of its reader.
	streamPiece = 256 << 10

	// heldRecordMax is the size of the largest record that a stream holds in one piece.
	heldRecordMax = 1 << 20

	// wholeBlockMax is the size of the largest LZ4 block, Snappy block or zstd frame that is decompressed in one call.
	wholeBlockMax = 4 << 20

	// windowMax is the most earlier data that a decoder keeps for back references. It is the window of zstd level 22
	// and the most that Kafka's zstd reader accepts.
	windowMax = 128 << 20

	// A stream uses its own buffer up to smallBufferMax, and a buffer of largeBuffers beyond that.
	smallBufferMax  = leaseFreeBytes
	largeBufferSize = heldRecordMax + wholeBlockMax + 4<<10
)

// A payload is the compressed part of a batch or wrapper message.
type payload struct {
	data  []byte
	codec Codec
	magic int8
}

// readOptions limit the decompression of one batch.
type readOptions struct {
	maxTotal  int // of all records; 0 is DefaultMaxDecompressed
	maxRecord int // of one record, without its length field; 0 is no limit

	// The stream reserves its memory with lease. If that is nil, it uses a lease of its own on budget, which may be nil.
	lease  *lease
	budget *budget
}

// A stream decompresses a payload piece by piece into a sliding buffer. It is not safe for concurrent use.
type stream struct {
	streamState
	small []byte // the stream's own buffer, kept for the next payload
	own   lease
}

// streamState is the part of a stream that is cleared for each payload.
type streamState struct {
	buf  []byte // buf[pos:] is decompressed and not yet read
	pos  int
	base int64 // position of buf[0] in the decompressed data
	err  error // io.EOF once buf ends where the data ends; otherwise why decompression failed

	source   payload
	rest     []byte // of source.data, not yet decoded
	started  bool
	maxTotal int
	lease    *lease
	reserved int // for buf
	large    *[largeBufferSize]byte

	gzip   *gunzipper
	lz4    lz4Frame
	snappy *snappyStream
	zstd   *zstdStream

	// replays read the same payload again, for the fields of records that are too large to hold. Each one only moves
	// forward. There are two because the checksum of a message must be known before its contents are written.
	replays  [2]*stream
	isReplay bool
}

var (
	streams      = sync.Pool{New: func() any { return new(stream) }}
	largeBuffers = sync.Pool{New: func() any { return new([largeBufferSize]byte) }}
)

// openStream returns a stream at the start of a payload. The caller must close it.
func openStream(p payload, o *readOptions) *stream {
	s := streams.Get().(*stream)
	s.buf, s.source, s.rest = s.small[:0], p, p.data
	if s.maxTotal = o.maxTotal; s.maxTotal <= 0 {
		s.maxTotal = DefaultMaxDecompressed
	}
	if s.lease = o.lease; s.lease == nil {
		s.own.budget, s.lease = o.budget, &s.own
	}
	return s
}

// close releases the stream. No view of its buffer may be used afterwards. A nil stream is ignored.
func (s *stream) close() {
	if s == nil {
		return
	}
	s.replays[0].close()
	s.replays[1].close()
	s.closeDecoders()
	if s.large != nil {
		largeBuffers.Put(s.large)
	} else {
		s.small = s.buf
	}
	s.streamState = streamState{}
	s.own.release()
	streams.Put(s)
}

func (s *stream) closeDecoders() {
	if s.gzip != nil {
		s.gzip.src.Reset(nil)
		gunzippers.Put(s.gzip)
	}
	if s.zstd != nil {
		s.zstd.closeDecoder()
	}
	s.gzip, s.snappy, s.zstd = nil, nil, nil
}

// rewind returns to the start. It decompresses again only if the start has left the buffer.
func (s *stream) rewind() {
	s.pos = 0
	if s.base == 0 {
		return
	}
	s.endSnappyStream()
	s.endZstdStream()
	s.closeDecoders()
	s.buf, s.base, s.err, s.rest, s.started = s.buf[:0], 0, nil, s.source.data, false
}

// unread returns the decompressed bytes that are in the buffer and have not been read.
func (s *stream) unread() []byte { return s.buf[s.pos:] }

// position returns how many decompressed bytes have been read.
func (s *stream) position() int64 { return s.base + int64(s.pos) }

// isWhole reports whether the buffer holds all of the decompressed data.
func (s *stream) isWhole() bool { return s.base == 0 && s.err == io.EOF }

// failure returns why decompression failed, or nil.
func (s *stream) failure() error {
	if s.err == nil || s.err == io.EOF {
		return nil
	}
	contents := " records"
	if s.source.magic < 2 {
		contents = " messages"
	}
	return &InvalidRecordError{Reason: s.source.codec.String() + contents, Err: s.err}
}

// fill makes at least n unread bytes available, where n is at most heldRecordMax. It reports false if the data ends
// earlier or decompression has failed. It invalidates all views of the buffer.
func (s *stream) fill(n int) bool {
	if len(s.buf)-s.pos < n && s.err == nil {
		s.base += int64(s.pos)
		s.buf, s.pos = s.buf[:copy(s.buf, s.buf[s.pos:])], 0
		for goal := max(n, streamPiece); len(s.buf) < goal && s.err == nil; {
			s.err = s.decode()
			s.started = true
			if s.base+int64(len(s.buf)) > int64(s.maxTotal) {
				s.err = ErrDecompressedTooLarge
			}
		}
	}
	// A replay may read ahead into corrupt data that its stream has not reached yet.
	return len(s.buf)-s.pos >= n && (s.err == nil || s.err == io.EOF || s.isReplay)
}

// decode appends the next piece of data to the buffer. It returns io.EOF with or after the last piece.
func (s *stream) decode() error {
	switch s.source.codec {
	case Gzip:
		return s.decodeGzip()
	case Snappy:
		return s.decodeSnappy()
	case LZ4:
		return s.decodeLZ4()
	case Zstd:
		return s.decodeZstd()
	}
	return fmt.Errorf("%w: codec %d", ErrUnsupportedCompression, s.source.codec)
}

// room returns n bytes of free space after the end of the buffer, where n is at most a little over wholeBlockMax.
// It may wait for the budget.
func (s *stream) room(n int) []byte {
	size := len(s.buf) + n
	switch {
	case size <= s.reserved:
	case size <= smallBufferMax:
		s.lease.reserve(size - s.reserved)
		s.reserved = size
		s.buf = slices.Grow(s.buf, n)
	default:
		s.lease.reserve(largeBufferSize - s.reserved)
		s.reserved = largeBufferSize
		s.large = largeBuffers.Get().(*[largeBufferSize]byte)
		s.small, s.buf = s.buf, append(s.large[:0], s.buf...)
	}
	return s.buf[len(s.buf):size]
}

// extend adds n bytes that were written into room to the buffer.
func (s *stream) extend(n int) { s.buf = s.buf[:len(s.buf)+n] }

// varint reads a zigzag varint. It reports false if there is none.
func (s *stream) varint() (int64, bool) {
	s.fill(binary.MaxVarintLen64)
	v, next := varint(s.buf, s.pos)
	if next == nowhere {
		return 0, false
	}
	s.pos = next
	return v, true
}

// read passes the next n bytes to visit in pieces, or skips them if visit is nil. It reports false if the data ends
// earlier or decompression fails.
func (s *stream) read(n int64, visit func([]byte)) bool {
	for n > 0 {
		if !s.fill(1) {
			return false
		}
		piece := s.unread()
		piece = piece[:min(int64(len(piece)), n)]
		if visit != nil {
			visit(piece)
		}
		s.pos += len(piece)
		n -= int64(len(piece))
	}
	return true
}

// replay returns one of the replays, moved to a position that s has already passed.
func (s *stream) replay(which int, position int64) *stream {
	if s.replays[which] == nil {
		s.replays[which] = openStream(s.source, &readOptions{maxTotal: Unlimited, lease: s.lease})
		s.replays[which].isReplay = true
	}
	r := s.replays[which]
	if position < r.position() {
		r.rewind()
	}
	r.mustRead(position-r.position(), nil)
	return r
}

// mustRead is read for a replay, whose data has been decompressed without an error before.
func (s *stream) mustRead(n int64, visit func([]byte)) {
	if !s.read(n, visit) {
		panic(fmt.Sprintf("BUG: a batch changed while it was read: %v", s.err))
	}
}

// A gunzipper is a gzip reader with its source, so that both are reused together.
type gunzipper struct {
	src bytes.Reader
	gzip.Reader
}

var gunzippers = sync.Pool{New: func() any { return new(gunzipper) }}

// gzipPiece is how much a stream reads from a gzip reader at a time.
const gzipPiece = 32 << 10

func (s *stream) decodeGzip() error {
	if !s.started {
		s.gzip = gunzippers.Get().(*gunzipper)
		s.gzip.src.Reset(s.rest)
		if err := s.gzip.Reset(&s.gzip.src); err != nil {
			return unexpectedEOF(err)
		}
	}
	n, err := s.gzip.Read(s.room(gzipPiece))
	s.extend(n)
	if err == gzip.ErrHeader { // Members may follow each other. Other trailing bytes are ignored, as in Java.
		return io.EOF
	}
	return err
}

// unexpectedEOF converts io.EOF to io.ErrUnexpectedEOF, for callers that expect more data.
func unexpectedEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
