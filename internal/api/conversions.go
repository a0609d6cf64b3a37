package api

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
)

// conversions limits the total memory of down-conversion, regardless of the number of clients. Its three limits cannot
// deadlock: the holder of a turn only computes, no request waits for ready, and the holder of sending waits only for
// its own client, for at most sendingMax if other responses need the memory.
type conversions struct {
	turns   chan struct{}    // a token for each running conversion; limits decompressed batches too
	ready   *memlimit.Budget // records converted up front; if it is exhausted, they are converted while sending
	sending *memlimit.Budget // the buffers of responses that are converted while they are sent
}

// DefaultConversionMemory is the default for Server.setMemory.
const DefaultConversionMemory = 64 << 20

func newConversions() *conversions {
	return &conversions{
		turns:   make(chan struct{}, max(2, runtime.GOMAXPROCS(0))),
		ready:   new(memlimit.Budget),
		sending: new(memlimit.Budget),
	}
}

func (c *conversions) setMemory(memory int64) {
	c.ready.SetSize(memory / 4)
	c.sending.SetSize(memory - memory/4)
}

// inTurn waits for a free conversion slot, in order of arrival, and runs convert.
func (c *conversions) inTurn(ctx context.Context, convert func() error) error {
	select {
	case c.turns <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-c.turns }()
	return convert()
}

// ConversionBytes returns the memory that down-conversion currently uses, and its limit.
func (s *Server) ConversionBytes() (used, most int64) {
	c := s.conversions
	return c.ready.InUse() + c.sending.InUse(), c.ready.Size() + c.sending.Size()
}

// sendingMax is how long a response may hold its share of memory while other responses wait for it. sendingCheckInterval is how
// often a blocked write checks whether any are waiting.
const (
	sendingMax           = 10 * time.Second
	sendingCheckInterval = time.Second
)

// errSlowClient is the reason for closing the connection of a client that exceeds sendingMax.
var errSlowClient = errors.New("the client reads down-converted records too slowly while other clients wait for the conversion memory")

// A sendShare is the part of conversions.sending that one response holds.
type sendShare struct {
	budget *memlimit.Budget
	size   int64
	since  time.Time
}

// acquire waits until it can reserve n bytes. The share must be empty.
func (h *sendShare) acquire(ctx context.Context, n int64) error {
	if err := h.budget.Acquire(ctx, n); err != nil {
		return err
	}
	h.size, h.since = n, time.Now()
	return nil
}

func (h *sendShare) release() {
	if h.size > 0 {
		h.budget.Release(h.size)
		h.size = 0
	}
}

// tooLong reports whether a share must be given up after it has been held for this long.
func tooLong(held time.Duration, contended bool) bool { return contended && held >= sendingMax }

// write writes b to the client. If the client stalls while other responses wait for the memory, write closes the connection
// and returns errSlowClient. It does not poll with write deadlines, because a TLS connection is unusable after a timeout.
func (h *sendShare) write(w io.Writer, b []byte) (int, error) {
	socket, ok := w.(net.Conn)
	if !ok {
		return w.Write(b)
	}
	if encrypted, ok := socket.(*tls.Conn); ok {
		socket = encrypted.NetConn() // closing it sends no TLS alert, which would block too
	}
	writing, finish := context.WithCancelCause(context.Background())
	defer finish(nil)
	budget, since := h.budget, h.since
	defer time.AfterFunc(sendingCheckInterval, func() {
		backoff.Retry(writing, backoff.Fixed(sendingCheckInterval), func() bool { return tooLong(time.Since(since), budget.Contended()) })
		finish(errSlowClient)
		if context.Cause(writing) == errSlowClient {
			socket.Close()
		}
	}).Stop()
	n, err := w.Write(b)
	if err != nil {
		err = cmp.Or(context.Cause(writing), err)
	}
	return n, err
}

// oldBuffers pools the buffers for reading and converting records, up to oldBufferMax bytes each.
var oldBuffers = sync.Pool{New: func() any { return new([]byte) }}

const oldBufferMax = 4 << 20

func getOldBuffer(n int) []byte {
	b := *oldBuffers.Get().(*[]byte)
	if cap(b) < n {
		b = make([]byte, n)
	}
	return b[:0]
}

func putOldBuffer(b []byte) {
	if cap(b) > 0 && cap(b) <= oldBufferMax {
		oldBuffers.Put(&b)
	}
}
