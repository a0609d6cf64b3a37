package peer

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A watch interrupts the connection when a context or the Client ends. It lasts for many requests, because setting up
// contexts and timers for each one would be a third of a follower's work outside the kernel.
type watch struct {
	ctx      context.Context // nil if nothing is watched
	stops    [2]func() bool
	running  sync.WaitGroup // the callbacks that have not been stopped or finished
	deadline time.Time      // of the connection
}

// Repeat is Request for a caller that sends one request after another with the same ctx. It allocates nothing while ctx
// and the connection stay the same. Options.Timeout may be exceeded by 1%.
func (c *Client) Repeat(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error) {
	select {
	case <-c.turn:
	default:
		return c.Request(ctx, req, max)
	}
	now := time.Now()
	if !c.isConnected(now) {
		c.turn <- struct{}{}
		return c.Request(ctx, req, max)
	}
	defer func() { c.turn <- struct{}{} }()
	if err := c.setVersion(req, max); err != nil {
		return nil, err
	}
	if c.watch.ctx != ctx {
		c.unwatch()
		c.use(withDirectReads(c.nc))
		c.watch.start(ctx, c.life, c.nc)
	}
	if t := c.o.Timeout; t > 0 && c.watch.deadline.Sub(now) < t {
		c.watch.deadline = now.Add(t).Add(t / 100)
		c.nc.SetDeadline(c.watch.deadline)
	}
	if err := cmp.Or(ctx.Err(), c.life.Err()); err != nil { // after SetDeadline, which may have undone an interruption
		return nil, err
	}
	resp, err := c.exchange(req)
	if err != nil {
		c.disconnect()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = cmp.Or(ctx.Err(), c.life.Err(), context.DeadlineExceeded)
		}
	}
	return resp, err
}

// ExpectBlockingCalls tells the Client that its caller makes blocking system calls, such as syncs, between requests.
// Repeat then waits in Go's network poller for a while. Go gives the processor of a blocked call to another goroutine
// within microseconds only if the process has recently been idle, which a wait in the kernel prevents.
func (c *Client) ExpectBlockingCalls() {
	<-c.turn
	suspendDirectReads(c.nc)
	c.turn <- struct{}{}
}

// DetachBuffer keeps the byte slices of the last response valid despite Options.Reuse. The next request gets a new buffer.
func (c *Client) DetachBuffer() {
	<-c.turn
	c.buf = nil
	c.turn <- struct{}{}
}

func (w *watch) start(ctx, life context.Context, nc net.Conn) {
	interrupt := func() {
		defer w.running.Done()
		nc.SetDeadline(time.Unix(1, 0))
	}
	w.running.Add(len(w.stops))
	w.ctx, w.stops = ctx, [...]func() bool{context.AfterFunc(ctx, interrupt), context.AfterFunc(life, interrupt)}
}

// unwatch ends the watch, if there is one. An interruption between two requests leaves the connection usable.
func (c *Client) unwatch() {
	w := &c.watch
	if w.ctx == nil {
		return
	}
	for _, stop := range w.stops {
		if stop() {
			w.running.Done()
		}
	}
	w.running.Wait()
	w.ctx, w.deadline = nil, time.Time{}
	c.nc.SetDeadline(w.deadline)
}
