package wire

import "github.com/gregor-kafka/gregor/internal/storage/segment"

const (
	// unchargedMax is the memory that a request may use for its response without a share of the pool. Small requests
	// therefore take no lock and never wait.
	unchargedMax = flushSize
	// reserveStep is the granularity of reservations, so that many small ones rarely take the lock.
	reserveStep = 64 << 10
)

// A reservation is the memory that the Handler has announced for the current request.
type reservation struct {
	open  bool // the Handler is running
	bytes int64
	err   error // the error of the first failed Reserve
}

// Reserve announces that the Handler is about to allocate n more bytes to decode the request or to build its response.
// It waits until Memory.ResponseBytes has room. It fails only if the connection ends, and every later call fails too.
// The memory counts until the Handler returns; from then on the length of the response counts until it is sent.
//
// Only the Handler's goroutine may call Reserve. A request without a connection never waits.
func (r *Request) Reserve(n int64) error {
	if r.TryReserve(n) {
		return nil
	}
	c := r.Conn
	res := &c.reserved
	if res.err == nil {
		res.err = c.out.Flush()
	}
	if res.err == nil {
		res.bytes += n
		res.err = c.out.share.grow(c.ctx, roundUp(res.bytes), res.bytes)
	}
	return res.err
}

// TryReserve is like Reserve, but reports false instead of waiting.
func (r *Request) TryReserve(n int64) bool {
	c := r.Conn
	if c == nil || !c.reserved.open {
		return true
	}
	want, s := c.reserved.bytes+n, c.out.share
	if c.reserved.err != nil || want > max(unchargedMax, s.held) && !s.tryGrow(roundUp(want), s.pool.limitFor(want)) {
		return false
	}
	c.reserved.bytes = want
	return true
}

func roundUp(n int64) int64 { return (n + reserveStep - 1) / reserveStep * reserveStep }

// Reserved returns the sum of the request's reservations.
func (r *Request) Reserved() int64 {
	if r.Conn == nil {
		return 0
	}
	return r.Conn.reserved.bytes
}

// Release frees the request's Body and its reservations. A Handler must call it before it waits for requests of other
// connections, because those might be waiting for this memory.
func (r *Request) Release() {
	r.Body = nil
	if c := r.Conn; c != nil && c.reserved.open {
		c.endFrame()
		c.out.share.release()
		c.reserved.bytes = 0
	}
}

// settle ends the reservation of a request whose Handler has returned, and charges the response instead if it is
// longer than uncharged.
func (c *Conn) settle(uncharged int) {
	c.reserved = reservation{}
	pinned := 0 // records from tiered storage stay in memory until they are sent
	for i := range c.out.files {
		if s := &c.out.files[i].slice; segment.SliceInMemory(*s) {
			pinned += s.Size()
		}
	}
	if len(c.out.Buf)+pinned <= uncharged {
		c.out.share.release()
		return
	}
	c.out.share.resize(int64(cap(c.out.Buf) + cap(c.out.files)*fileSize + pinned))
	c.out.share.beginIdle()
}

// mayInline reports whether n bytes of a file may be read into the buffer. That saves system calls, but it is only done
// while there is memory to spare.
func (w *Response) mayInline(n int) bool {
	need := len(w.Buf) + n
	switch s := w.share; {
	case len(w.Buf)-w.start > inlineMax:
		return false
	case s == nil || need <= unchargedMax || int64(need) <= s.held:
		return true
	default:
		return s.tryGrow(int64(classOf(need)), s.pool.spareLimit())
	}
}
