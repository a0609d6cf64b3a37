package record

import (
	"io"
	"slices"
	"sync"
)

const (
	// packerPiece is how much a packer collects before it compresses. It is a multiple of the block sizes of all codecs.
	packerPiece = 256 << 10

	// packerZstdPiece is larger, because a stream of zstd needs more memory than one call and records no content size.
	packerZstdPiece = 1<<20 + zstdBlockMax

	gzipWriterBytes = 1 << 20
)

// A packer compresses data that arrives in pieces, and stops once its output exceeds a limit. Data that fits in one piece
// is compressed in one call.
type packer struct {
	buf []byte // the caller appends data here and then calls wrote; without a codec this is the output
	packerOutput

	codec   Codec
	level   int
	magic   int8
	start   int // where the output starts in out, or in buf without a codec
	limit   int // of the size of the output
	scratch *scratch

	lease    *lease
	reserved int // for buffers
	encoder  int // bytes reserved for writer

	streaming bool           // the first piece has been compressed
	writer    io.WriteCloser // for gzip and zstd
	pool      *sync.Pool     // for writer
}

// packerOutput receives the compressed bytes.
type packerOutput struct{ out []byte }

func (o *packerOutput) Write(p []byte) (int, error) {
	o.out = append(o.out, p...)
	return len(p), nil
}

// begin starts an output at dst[start]. The bytes of dst from there on are a header and count towards the limit.
func (p *packer) begin(dst []byte, start int, codec Codec, level int, magic int8, limit int) {
	p.dropWriter()
	p.codec, p.level, p.magic, p.start, p.limit, p.streaming = codec, level, magic, start, limit, false
	if codec == None {
		p.buf, p.out = dst, nil
		return
	}
	if p.scratch == nil {
		p.scratch = scratches.Get().(*scratch)
		p.buf = p.scratch.buf
	}
	p.buf, p.out = p.buf[:0], dst
}

// size returns the size of the output so far, without data that is not compressed yet.
func (p *packer) size() int {
	if p.codec == None {
		return len(p.buf) - p.start
	}
	return len(p.out) - p.start
}

// isFull reports whether the output has exceeded the limit.
func (p *packer) isFull() bool { return p.size() > p.limit }

// write appends data unless the packer is full.
func (p *packer) write(data []byte) {
	for len(data) > 0 && !p.isFull() {
		n := min(len(data), packerPiece)
		p.buf, data = append(p.buf, data[:n]...), data[n:]
		p.wrote()
	}
}

// wrote compresses buf if it holds a piece, and reserves the memory that the buffers have grown to.
func (p *packer) wrote() {
	if len(p.buf) >= packerPiece && p.codec != None && (p.codec != Zstd || p.streaming || len(p.buf) > packerZstdPiece) {
		n := len(p.buf) / packerPiece * packerPiece
		p.compress(p.buf[:n])
		p.buf = p.buf[:copy(p.buf, p.buf[n:])]
	}
	if size := len(p.buf) + len(p.out) - p.start; size > p.reserved {
		// Buffers double, because growing by a quarter as append does would leave four times their size as garbage.
		target := max(min(2*int64(size), int64(p.limit)+packerPiece), int64(size))
		p.lease.reserve(int(target) - p.reserved)
		p.reserved = int(target)
		if p.codec == None && size >= packerPiece {
			p.buf = slices.Grow(p.buf, p.reserved-size)
		}
	}
}

// compress adds data to the compressed stream.
func (p *packer) compress(data []byte) {
	if !p.streaming {
		p.beginStream()
	}
	switch p.codec {
	case Snappy:
		p.out = appendXerialBlocks(p.out, data)
	case LZ4:
		p.out = appendLZ4Blocks(p.out, data, p.level)
	default:
		_, _ = p.writer.Write(data) // packerOutput cannot fail
	}
}

func (p *packer) beginStream() {
	p.streaming = true
	switch p.codec {
	case Snappy:
		p.out = append(p.out, xerialHeader...)
	case LZ4:
		p.out = appendLZ4Header(p.out, p.magic == 0)
	case Gzip:
		p.reserveEncoder(gzipWriterBytes)
		p.writer, p.pool = newGzipWriter(&p.packerOutput, p.level)
	default:
		p.reserveEncoder(zstdEncoderBytes[zstdSpeed(p.level)])
		p.writer, p.pool = newZstdWriter(&p.packerOutput, p.level)
	}
}

func (p *packer) reserveEncoder(n int) {
	p.lease.reserve(n - p.encoder)
	p.encoder = n
}

// finish returns dst with the output appended. The error is a *TooLargeError.
func (p *packer) finish() ([]byte, error) {
	switch {
	case p.codec == None:
		p.out = p.buf
	case !p.streaming:
		p.out = compress(slices.Grow(p.out, len(p.buf)/2), p.buf, p.codec, p.level, p.magic)
	default:
		p.compress(p.buf)
		if p.writer != nil {
			_ = p.writer.Close() // packerOutput cannot fail
		} else if p.codec == LZ4 {
			p.out = append(p.out, lz4EndMark...)
		}
	}
	if p.isFull() {
		return nil, &TooLargeError{Size: p.size(), Max: p.limit}
	}
	return p.out, nil
}

func (p *packer) dropWriter() {
	if p.writer != nil {
		p.pool.Put(p.writer)
		p.writer = nil
	}
}

// close releases the buffers. A pooled writer still points to the packer, so the output is dropped as well.
func (p *packer) close() {
	p.dropWriter()
	if p.scratch != nil {
		p.scratch.buf = p.buf
		p.scratch.release()
	}
	p.buf, p.out, p.scratch = nil, nil, nil
}
