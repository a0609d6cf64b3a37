package wire

import (
	"fmt"
	"io"
	"slices"
)

// A Spooler reads the body of a request that is larger than Memory.HeldMax, and keeps most of it outside memory. It appends a
// short form of the body to outline, up to a total of outlineMax bytes. The Handler gets that as Request.Body, and the rest as
// Request.Spooled. After an error, the Spooler has released everything.
type Spooler func(version int16, body io.Reader, outline []byte, outlineMax int) ([]byte, io.Closer, error)

const produceKey = 0

// A spooled request is charged this fraction of Memory.BufferBytes, which also limits the number of open files.
const spoolDivisor = 8

// outlineMin keeps a very small Memory.BufferBytes from rejecting ordinary requests.
const outlineMin = 512 << 10

// spooledFrame reads a frame that is larger than Memory.HeldMax. Only Produce can be that large: decoding any other request takes
// several times its size, so it is rejected before it is read.
func (c *Conn) spooledFrame(size int, heldMax int64) ([]byte, error) {
	if err := c.need(readBufferSize); err != nil {
		return nil, err
	}
	start := c.in.buffered()[4:]
	if _, err := parseHeader(start, &c.req); err != nil {
		return nil, err
	}
	header := start[:len(start)-len(c.req.Body)]
	c.req.Body = nil
	cfg := &c.server.cfg
	if c.req.Key != produceKey || cfg.Spool == nil {
		return nil, &LimitError{LimitRequestMemory, fmt.Sprintf(
			"the request has %d bytes, but only %d fit into memory; send less in one request, or raise the limit", size, heldMax)}
	}
	c.in.r += 4 + len(header)

	c.readingLong.Store(false)
	c.busy.Store(true)
	outlineMax := max(c.server.requests.size.Load()/spoolDivisor, outlineMin)
	if err := c.in.share.grow(c.ctx, outlineMax, int64(size)); err != nil {
		return nil, err
	}
	body := &spooledBody{c: c, left: size - len(header)}
	outline, spooled, err := cfg.Spool(c.req.Version, body, slices.Clone(header), int(outlineMax))
	if err != nil {
		return nil, err
	}
	c.in.long = &buffer{outline}
	c.in.spooled = spooled
	c.in.spooledSize = size
	c.in.afterLong = true
	return outline, nil
}

// A spooledBody reads the rest of a frame. Only the time in Read counts against the client, because the disk may be slow too.
type spooledBody struct {
	c        *Conn
	left     int
	received int64
	waited   int64 // ticks
}

func (b *spooledBody) Read(p []byte) (n int, err error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	p = p[:min(len(p), b.left)]
	if in := &b.c.in; in.r < in.w {
		n = copy(p, in.buffered())
		in.r += n
		in.releaseIfEmpty()
	} else {
		n, err = b.await(p)
	}
	b.left -= n
	b.received += int64(n)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// await reads from the socket. As with a frame in memory, the client's grace period grows with the bytes that it has sent.
func (b *spooledBody) await(p []byte) (int, error) {
	c := b.c
	began := c.server.tick.Load()
	late := max(b.waited-b.received/slowBytesPerSecond, 0)
	c.touch()
	c.in.share.idleSince.Store(began + 1 - late)
	c.readingLong.Store(true)
	n, err := c.readLong(p)
	c.readingLong.Store(false)
	c.in.share.idleSince.Store(0)
	b.waited += c.server.tick.Load() - began
	return n, err
}
