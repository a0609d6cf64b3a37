package peer

import (
	"context"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Pool sends concurrent requests to one node, each on a connection of its own. It opens a further connection only when
// all are in use. Its methods may be called concurrently.
type Pool struct {
	o    Options
	idle chan *Client // its capacity is the most connections

	mu struct {
		sync.Mutex
		all    []*Client
		closed bool
	}
}

// NewPool returns a Pool of up to size connections. Options.Reuse must not be set.
func NewPool(o Options, size int) *Pool { return &Pool{o: o, idle: make(chan *Client, size)} }

// Request is Client.Request. Options.Timeout includes the wait for a connection.
func (p *Pool) Request(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error) {
	c, err := p.idleOrNew()
	if err != nil {
		return nil, err
	}
	if c == nil {
		if p.o.Timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, p.o.Timeout)
			defer cancel()
		}
		select {
		case c = <-p.idle:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	defer func() { p.idle <- c }()
	return c.Request(ctx, req, max)
}

// idleOrNew returns nil if all connections are in use and the pool is full.
func (p *Pool) idleOrNew() (*Client, error) {
	select {
	case c := <-p.idle:
		return c, nil
	default:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.mu.closed:
		return nil, net.ErrClosed
	case len(p.mu.all) == cap(p.idle):
		return nil, nil
	}
	c := New(p.o)
	p.mu.all = append(p.mu.all, c)
	return c, nil
}

// Close closes the connections and cancels the requests that are in flight or waiting.
func (p *Pool) Close() {
	p.mu.Lock()
	p.mu.closed = true
	all := p.mu.all
	p.mu.Unlock()
	for _, c := range all {
		c.Close()
	}
}
