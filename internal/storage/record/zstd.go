package record

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/bits"
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// zstdCoders caches zstd encoders and decoders for reuse.
var zstdCoders struct {
	// encoders has one encoder for each result of zstdSpeed, created on first use. They are safe for concurrent use
	// and keep no state between calls.
	encoders [zstd.SpeedBestCompression + 1]struct {
		once sync.Once
		*zstd.Encoder
	}
	streamEncoders [zstd.SpeedBestCompression + 1]sync.Pool

	// Pools of *zstd.Decoder: for whole frames, and for streams by the size of the window that a decoder retains.
	decoders, smallWindows, mediumWindows sync.Pool
}

const (
	zstdBlockMax      = 128 << 10
	zstdOneCallWindow = 1 << 20
	zstdSmallWindow   = 2 << 20 // what Java's producer declares at the default level
	zstdMediumWindow  = 8 << 20 // what levels up to 19 declare at most
	zstdDecoderBytes  = 4 * zstdBlockMax
	zstdCopySlack     = 64 // the decoder is faster if it may write past the end of its output
)

// zstdSpeed returns the library's speed for a level. It never returns SpeedUltraCompression, which would make a produce
// request many times slower, nor a speed whose encoder is too large for the memory limit.
func zstdSpeed(level int) zstd.EncoderLevel {
	if level == 0 {
		level = zstdDefaultLevel
	}
	speed := min(zstd.EncoderLevelFromZstd(level), zstd.SpeedBestCompression)
	for speed > zstd.SpeedFastest && zstdEncoderBytes[speed] > decompression.taskMax() {
		speed--
	}
	return speed
}

func appendZstd(dst, src []byte, level int) []byte {
	speed := zstdSpeed(level)
	e := &zstdCoders.encoders[speed]
	e.once.Do(func() {
		// The library's default window would keep 8 MiB for each concurrent call, although few batches have more than 1 MiB.
		e.Encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(speed), zstd.WithLowerEncoderMem(true), // fails for invalid options only
			zstd.WithWindowSize(zstdOneCallWindow), zstd.WithEncoderConcurrency(zstdConcurrency(speed)))
	})
	return e.EncodeAll(src, dst)
}

// zstdConcurrency returns how many calls of appendZstd run at once for a speed. The memory of each is never freed.
func zstdConcurrency(speed zstd.EncoderLevel) int {
	size := decompression.size.Load()
	if size >= DefaultDecompressionMemory {
		return runtime.GOMAXPROCS(0)
	}
	return min(runtime.GOMAXPROCS(0), max(int(2*size)/zstdEncoderBytes[speed], 1))
}

// zstdEncoderBytes is the approximate memory of a stream encoder, by speed.
var zstdEncoderBytes = [...]int{zstd.SpeedFastest: 4 << 20, zstd.SpeedDefault: 5 << 20, zstd.SpeedBetterCompression: 8 << 20, zstd.SpeedBestCompression: 40 << 20}

// newZstdWriter returns an encoder that writes one frame to w, and the pool to return it to.
func newZstdWriter(w io.Writer, level int) (*zstd.Encoder, *sync.Pool) {
	speed := zstdSpeed(level)
	pool := &zstdCoders.streamEncoders[speed]
	e, ok := pool.Get().(*zstd.Encoder)
	if !ok {
		e, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(speed), zstd.WithLowerEncoderMem(true), // fails for invalid options only
			zstd.WithWindowSize(zstdSmallWindow), zstd.WithEncoderConcurrency(1))
	}
	e.Reset(w)
	return e, pool
}

// getZstdDecoder returns a decoder from a pool, which may be nil, or a new one.
func getZstdDecoder(pool *sync.Pool) *zstd.Decoder {
	if pool != nil {
		if d, ok := pool.Get().(*zstd.Decoder); ok {
			return d
		}
	}
	d, _ := zstd.NewReader(nil, zstd.WithDecoderLowmem(true), zstd.WithDecoderConcurrency(1), // fails for invalid options only
		zstd.WithDecoderMaxWindow(windowMax))
	return d
}

// A zstdFrame is one frame of a payload.
type zstdFrame struct {
	zstd.Header
	data    []byte // the whole frame
	maxSize int64  // upper limit of its decompressed size
}

// cutZstdFrame finds the end of the frame that p starts with, by the headers of its blocks.
func cutZstdFrame(p []byte) (f zstdFrame, rest []byte, err error) {
	if err := f.Decode(p); err != nil {
		return f, nil, unexpectedEOF(err)
	}
	end := int64(f.HeaderSize) + int64(f.SkippableSize)
	for last := f.Skippable; !last; {
		if end+3 > int64(len(p)) {
			return f, nil, io.ErrUnexpectedEOF
		}
		header := int64(p[end]) | int64(p[end+1])<<8 | int64(p[end+2])<<16
		stored, content := header>>3, header>>3
		switch header >> 1 & 3 {
		case 1: // one byte, repeated
			stored = 1
		case 2: // compressed
			content = zstdBlockMax
		}
		last, end, f.maxSize = header&1 != 0, end+3+stored, f.maxSize+content
	}
	if f.HasCheckSum {
		end += 4
	}
	if f.SingleSegment {
		f.WindowSize = f.FrameContentSize
	}
	switch {
	case end > int64(len(p)):
		return f, nil, io.ErrUnexpectedEOF
	case f.WindowSize > windowMax:
		return f, nil, zstd.ErrWindowSizeExceeded
	case f.DictionaryID != 0:
		return f, nil, zstd.ErrUnknownDictionary
	case f.FrameContentSize > uint64(f.maxSize):
		return f, nil, zstd.ErrFrameSizeMismatch
	case f.HasFCS:
		f.maxSize = int64(f.FrameContentSize)
	}
	f.data = p[:end]
	return f, p[end:], nil
}

// headerWithWindow returns a header for the same frame that declares another window, which is a power of two.
func (f *zstdFrame) headerWithWindow(window int) []byte {
	const magicSize, checksumFlag, contentSizeOf8Bytes, minWindowLog = 4, 0x04, 0xc0, 10
	header := append(bytes.Clone(f.data[:magicSize]), f.data[magicSize]&checksumFlag, byte(bits.TrailingZeros(uint(window))-minWindowLog)<<3)
	if f.HasFCS {
		header[magicSize] |= contentSizeOf8Bytes
		header = binary.LittleEndian.AppendUint64(header, f.FrameContentSize)
	}
	return header
}

func (s *stream) decodeZstd() (err error) {
	if s.zstd != nil {
		var n int
		n, err = s.zstd.read(s.room(zstdBlockMax))
		s.extend(n)
		if err == io.EOF {
			s.endZstdStream()
			err = nil
		}
	} else if len(s.rest) > 0 {
		err = s.decodeZstdFrame()
	}
	if err == nil && s.zstd == nil && len(s.rest) == 0 {
		return io.EOF
	}
	return err
}

// decodeZstdFrame decodes the next frame, or starts a zstdStream if the frame may be large.
func (s *stream) decodeZstdFrame() error {
	f, rest, err := cutZstdFrame(s.rest)
	s.rest = rest
	if err != nil || f.Skippable {
		return err
	}
	if f.maxSize > wholeBlockMax {
		s.zstd = &zstdStream{frame: f, lease: s.lease}
		return s.zstd.open(zstdMediumWindow)
	}
	room := s.room(int(f.maxSize) + zstdCopySlack)
	pool := &zstdCoders.decoders
	d := getZstdDecoder(pool)
	content, err := d.DecodeAll(f.data, room[:0])
	pool.Put(d)
	if err != nil {
		return unexpectedEOF(err)
	}
	if len(content) > 0 && &content[0] != &room[0] { // the decoder wanted more room than it used
		copy(room, content)
	}
	s.extend(len(content))
	return nil
}

func (s *stream) endZstdStream() {
	if s.zstd != nil {
		s.zstd.closeDecoder()
		s.lease.unreserve(s.zstd.reserved)
		s.zstd = nil
	}
}

// A zstdStream decodes one large frame piece by piece.
//
// The decoder allocates the window that a frame declares, up to 128 MiB, but few frames refer back that far. The stream
// therefore declares a smaller window to the decoder. If decoding then fails, it starts again with the declared window
// and skips the output that it has already returned.
type zstdStream struct {
	frame    zstdFrame
	lease    *lease
	decoder  *zstd.Decoder
	pool     *sync.Pool // for decoder; nil if its window is too large to keep
	window   int
	reserved int
	produced int64
}

// open starts to decode the frame with a window of at most the given size.
func (z *zstdStream) open(window int) error {
	z.closeDecoder()
	z.lease.unreserve(z.reserved)
	var src io.Reader = bytes.NewReader(z.frame.data)
	z.window = min(window, int(z.frame.WindowSize))
	if z.isReduced() {
		src = io.MultiReader(bytes.NewReader(z.frame.headerWithWindow(window)), bytes.NewReader(z.frame.data[z.frame.HeaderSize:]))
	}
	switch {
	case z.window <= zstdSmallWindow:
		z.pool, z.reserved = &zstdCoders.smallWindows, zstdSmallWindow+zstdDecoderBytes
	case z.window <= zstdMediumWindow:
		z.pool, z.reserved = &zstdCoders.mediumWindows, zstdMediumWindow+zstdDecoderBytes
	default:
		z.pool, z.reserved = nil, z.window+zstdDecoderBytes
	}
	z.lease.reserve(z.reserved)
	z.decoder = getZstdDecoder(z.pool)
	if err := z.decoder.Reset(src); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, z.decoder, z.produced)
	return unexpectedEOF(err)
}

func (z *zstdStream) isReduced() bool { return z.window < int(z.frame.WindowSize) }

func (z *zstdStream) read(dst []byte) (int, error) {
	n, err := z.decoder.Read(dst)
	z.produced += int64(n)
	// A block cannot refer to data before the start of the frame, so an early error is not caused by the window.
	if err != nil && err != io.EOF && z.isReduced() && z.produced+zstdBlockMax > int64(z.window) {
		if limit := z.lease.windowLimit(); z.frame.WindowSize > uint64(limit) {
			return n, windowError("zstd frame", int(z.frame.WindowSize), limit)
		}
		err = z.open(windowMax)
	}
	return n, err
}

func (z *zstdStream) closeDecoder() {
	if z.decoder != nil && z.pool != nil && z.decoder.Reset(nil) == nil {
		z.pool.Put(z.decoder)
	}
	z.decoder = nil
}

func windowError(what string, window, limit int) error {
	err := fmt.Errorf("%w: %s refers to %d bytes of earlier data, the limit is %d", ErrDecompressedTooLarge, what, window, limit)
	if limit < windowMax {
		return fmt.Errorf("%w because of the broker's heap limit", err)
	}
	return err
}
