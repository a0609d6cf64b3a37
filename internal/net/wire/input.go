package wire

import (
	"io"
	"runtime"
	"syscall"
)

// An input holds the bytes of a connection that were read and not handled yet.
type input struct {
	buf  *buffer // borrowed while there are unhandled bytes; its length is readBufferSize or shrunkSize
	r, w int     // buf.b[r:w] is not handled yet

	frames int // frames handled since the last read

	afterLong bool // nothing has been read since a long frame

	long  *buffer // the frame being handled, when it did not fit into buf
	share share   // the memory of long, in Server.requests

	spooled     io.Closer // the rest of the frame, if long is only its outline
	spooledSize int       // of the whole frame
}

func (in *input) buffered() []byte {
	if in.buf == nil {
		return nil
	}
	return in.buf.b[in.r:in.w]
}

// room makes space for n bytes starting at r, and returns the free part of the buffer to read into.
func (in *input) room(n int) []byte {
	if in.buf == nil || len(in.buf.b) < readBufferSize {
		in.moveTo(readBufferSize)
	}
	if in.r+n > len(in.buf.b) {
		in.w = copy(in.buf.b, in.buf.b[in.r:in.w])
		in.r = 0
	}
	return in.buf.b[in.w:]
}

// shrunkSize is the size of the buffer that holds small requests while they are handled.
const shrunkSize = 4 << 10

// shrink exchanges the read buffer for a small one if the unhandled bytes fit, because a request may wait long for
// records or for the disk.
func (in *input) shrink() {
	if in.w-in.r <= shrunkSize && len(in.buf.b) > shrunkSize {
		in.moveTo(shrunkSize)
	}
}

// moveTo moves the unhandled bytes to the start of a new buffer of size bytes.
func (in *input) moveTo(size int) {
	next := getBuffer(size)
	next.b = next.b[:size]
	n := copy(next.b, in.buffered())
	in.release()
	in.buf, in.r, in.w = next, 0, n
}

// releaseIfEmpty returns the read buffer to its pool unless it holds unhandled bytes.
func (in *input) releaseIfEmpty() {
	if in.buf != nil && in.r == in.w {
		putBuffer(in.buf)
		in.buf, in.r, in.w = nil, 0, 0
	}
}

// release returns the read buffer to its pool and discards any unhandled bytes.
func (in *input) release() {
	in.r = in.w
	in.releaseIfEmpty()
}

// A reader is the state of one read system call. Its closures are created once per connection, to avoid an allocation
// for each read.
type reader struct {
	want int    // bytes that read needs space for, starting at in.r
	dst  []byte // destination of readLong
	n    int
	err  error

	read, readLong func(fd uintptr) (done bool)
}

// afterLongMax limits the first read after a long frame. The next frame is probably long too, and what this read takes
// of it has to be copied to its own buffer.
const afterLongMax = 1 << 10

func (c *Conn) initReader() {
	rd := &c.rd
	rd.read = func(fd uintptr) bool {
		room := c.in.room(rd.want)
		if c.in.afterLong {
			room = room[:min(len(room), afterLongMax)]
		}
		rd.n, rd.err = readNow(fd, room)
		if rd.err != syscall.EAGAIN {
			c.in.afterLong = false
			return true
		}
		if rd.err = c.flush(); rd.err != nil {
			return true
		}
		c.in.releaseIfEmpty()
		c.countBuffers(true)
		return false
	}
	rd.readLong = func(fd uintptr) bool {
		rd.n, rd.err = readNow(fd, rd.dst)
		return rd.err != syscall.EAGAIN
	}
}

// need reads until n bytes are buffered, n <= readBufferSize.
func (c *Conn) need(n int) error {
	for c.in.w-c.in.r < n {
		k, err := c.read(n)
		if err == io.EOF && c.in.w > c.in.r {
			return io.ErrUnexpectedEOF
		}
		if err != nil {
			return err
		}
		c.in.w += k
	}
	return nil
}

// pipelined reports whether the client sends requests without waiting for the responses.
func (in *input) pipelined() bool { return in.frames > 1 || in.r < in.w }

// read reads once into the read buffer. Before it blocks, it flushes the buffered responses and releases the read
// buffer if that is empty. If the client does not pipeline, read flushes first, so that the next request may already
// have arrived when it reads.
func (c *Conn) read(n int) (int, error) {
	if c.tls != nil {
		return c.readTLS(n)
	}
	if c.raw == nil || !c.in.pipelined() {
		if err := c.flush(); err != nil {
			return 0, err
		}
	}
	c.in.frames = 0
	if c.raw == nil {
		c.countBuffers(c.in.r < c.in.w)
		return c.readStream(c.in.room(n))
	}
	c.rd.want = n
	return c.rawRead(c.rd.read)
}

// direct reports whether frames are read from and written to a file descriptor directly, without TLS.
func (c *Conn) direct() bool { return c.raw != nil && c.tls == nil }

// readLong reads part of a long frame into p.
func (c *Conn) readLong(p []byte) (int, error) {
	if !c.direct() {
		return c.readStream(p)
	}
	c.rd.dst = p
	k, err := c.rawRead(c.rd.readLong)
	c.rd.dst = nil
	return k, err
}

func (c *Conn) rawRead(f func(uintptr) bool) (int, error) {
	c.rd.n, c.rd.err = 0, nil
	err := c.raw.Read(f)
	c.touch()
	if err != nil {
		return 0, err
	}
	return c.rd.n, c.rd.err
}

// longFrame reads a frame of size bytes, which is more than the read buffer holds. Its buffer grows as the bytes
// arrive, and only the buffer counts against Memory.BufferBytes, not the announced size.
func (c *Conn) longFrame(size int) ([]byte, error) {
	if c.session != nil {
		if err := c.session.Expect(size); err != nil {
			return nil, c.endSession(err)
		}
	}
	if err := c.flush(); err != nil {
		return nil, err
	}
	c.readingLong.Store(true)
	defer c.readingLong.Store(false)
	if held := c.server.heldMax.Load(); held > 0 && int64(size) > held {
		return c.spooledFrame(size, held)
	}
	if err := c.beginLongFrame(size); err != nil {
		return nil, err
	}
	for long := c.in.long; len(long.b) < size; long = c.in.long {
		if len(long.b) == cap(long.b) {
			if err := c.growLongFrame(long.b, size); err != nil {
				return nil, err
			}
			continue
		}
		k, err := c.readLong(long.b[len(long.b):min(size, cap(long.b))])
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, err
		}
		long.b = long.b[:len(long.b)+k]
	}
	c.in.share.idleSince.Store(0)
	c.in.afterLong = true
	return c.in.long.b, nil
}

// beginLongFrame moves the start of a frame from the read buffer to its own buffer. While memory is plentiful, a frame
// of up to ordinaryMax gets its whole buffer at once, which saves copying. Otherwise the client must fill the read
// buffer first.
func (c *Conn) beginLongFrame(size int) error {
	if n, s := classOf(min(size, ordinaryMax)), &c.in.share; s.tryGrow(int64(n), s.pool.spareLimit()) {
		c.moveLongFrame(c.in.buffered()[4:], n)
	} else if err := c.need(readBufferSize); err != nil {
		return err
	} else if err := c.growLongFrame(c.in.buffered()[4:], size); err != nil {
		return err
	}
	c.in.release()
	c.countBuffers(false)
	c.in.share.beginIdle()
	return nil
}

// growLongFrame waits for memory and moves the bytes that have arrived to a larger buffer.
func (c *Conn) growLongFrame(arrived []byte, size int) error {
	// Halving the size, instead of doubling the buffer, keeps the last two buffers together at 1.5 times the size.
	n := size
	for n/2 > max(len(arrived), readBufferSize)+1 {
		n -= n / 2
	}
	n = classOf(n)

	// Time spent waiting for memory does not count against the client.
	s, began := &c.in.share, c.server.tick.Load()
	idleSince := s.idleSince.Swap(0)
	c.readingLong.Store(false)
	c.busy.Store(true)
	err := s.grow(c.ctx, int64(n), int64(size))
	if err == nil {
		c.moveLongFrame(arrived, n)
	}
	c.touch()
	c.busy.Store(false)
	c.readingLong.Store(true)
	if idleSince != 0 {
		s.idleSince.Store(idleSince + c.server.tick.Load() - began)
	}
	return err
}

// collectBeforeMin is the smallest buffer size for which a garbage collection runs before the allocation, if memory is
// scarce.
const collectBeforeMin = 32 << 20

func (c *Conn) moveLongFrame(arrived []byte, capacity int) {
	if capacity >= collectBeforeMin && int64(capacity) > c.server.requests.size.Load()/2 {
		// Go's memory limit is soft: a heap that garbage has filled to the limit would exceed it by the whole buffer.
		runtime.GC()
	}
	grown := getBuffer(capacity)
	grown.b = append(grown.b, arrived...)
	if c.in.long != nil {
		putBuffer(c.in.long)
	}
	c.in.long = grown
}

// endFrame releases the frame that next returned last.
func (c *Conn) endFrame() {
	if c.in.long != nil {
		putBuffer(c.in.long)
		c.in.long = nil
	}
	if c.in.spooled != nil {
		_ = c.in.spooled.Close() // nothing needs its contents
		c.in.spooled = nil
	}
	c.in.share.release()
}
