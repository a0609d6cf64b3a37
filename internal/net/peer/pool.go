package peer

import (
	"context"
	"net"
	"slices"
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
		lent   map[*Client]bool // see Borrow
		closed bool
	}
}

// NewPool returns a Pool of up to size connections. Options.Reuse must not be set.
func NewPool(o Options, size int) *Pool {
	p := &Pool{o: o, idle: make(chan *Client, size)}
	p.mu.lent = map[*Client]bool{}
	return p
}

// Request is Client.Request. Options.Timeout includes the wait for a connection.
func (p *Pool) Request(ctx context.Context, req kmsg.Request, max int16) (resp kmsg.Response, err error) {
	err = p.take(ctx, func(ctx context.Context, c *Client) error {
		defer func() { p.idle <- c }()
		resp, err = c.Request(ctx, req, max)
		return err
	})
	return resp, err
}

// Borrow returns a connection on which the remote node has just responded, for a request that must not be sent twice. Its
// sender cannot tell whether a request that has failed was received, so it must not try a connection that has broken
// while it was idle. Close does not interrupt a borrowed connection. The caller must pass it to Return.
func (p *Pool) Borrow(ctx context.Context) (borrowed *Client, err error) {
	err = p.take(ctx, func(ctx context.Context, c *Client) error {
		err := c.probe(ctx)
		if err == nil {
			err = p.lend(c)
		}
		if err != nil {
			p.idle <- c
			return err
		}
		borrowed = c
		return nil
	})
	return borrowed, err
}

func (p *Pool) lend(c *Client) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		return net.ErrClosed
	}
	p.mu.lent[c] = true
	return nil
}

// Return takes a borrowed connection back, and closes it if the Pool is closed.
func (p *Pool) Return(c *Client) {
	p.mu.Lock()
	delete(p.mu.lent, c)
	closed := p.mu.closed
	p.mu.Unlock()
	if closed {
		c.Close()
	}
	p.idle <- c
}

// take passes a connection that is not in use to a function, which then owns it. If take has to wait for the connection,
// the wait and the function share Options.Timeout.
func (p *Pool) take(ctx context.Context, use func(context.Context, *Client) error) error {
	c, err := p.idleOrNew()
	if err != nil {
		return err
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
			return ctx.Err()
		}
	}
	return use(ctx, c)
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

// Close closes the connections and cancels the requests that are in flight or waiting, except on borrowed connections.
func (p *Pool) Close() {
	p.mu.Lock()
	p.mu.closed = true
	all := slices.DeleteFunc(slices.Clone(p.mu.all), func(c *Client) bool { return p.mu.lent[c] })
	p.mu.Unlock()
	for _, c := range all {
		c.Close()
	}
}
