package quorum

import (
	"context"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// arrivalsMax limits the inbound connections that wait for raft to accept them.
const arrivalsMax = 16

// A link holds the connections between this voter and the others. It implements raft.StreamLayer, and Close closes all
// of them.
type link struct {
	self int32
	open func(ctx context.Context, id int32) (net.Conn, error) // dials and performs the Hello handshake

	arrived chan net.Conn
	life    context.Context // ends with Close
	end     context.CancelFunc

	// mu guards conns, the open inbound and outbound connections. conns is nil after Close.
	mu    sync.Mutex
	conns map[*linkConn]struct{}
}

func newLink(self int32, open func(context.Context, int32) (net.Conn, error)) *link {
	l := &link{self: self, open: open, arrived: make(chan net.Conn, arrivalsMax), conns: map[*linkConn]struct{}{}}
	l.life, l.end = context.WithCancel(context.Background())
	return l
}

// A linkConn is a connection that is registered with its link while it is open.
type linkConn struct {
	net.Conn
	link   *link
	to     int32 // the voter that receives requests on it, or NoNode
	once   sync.Once
	closed chan struct{}
}

// add registers a connection. It returns nil if the link is closed.
func (l *link) add(nc net.Conn, to int32) *linkConn {
	c := &linkConn{Conn: nc, link: l, to: to, closed: make(chan struct{})}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conns == nil {
		return nil
	}
	l.conns[c] = struct{}{}
	return c
}

// Close implements net.Conn.
func (c *linkConn) Close() error {
	c.once.Do(func() {
		c.link.mu.Lock()
		delete(c.link.conns, c)
		c.link.mu.Unlock()
		close(c.closed)
	})
	return c.Conn.Close()
}

// serve passes an inbound connection to raft and returns when the connection ends.
func (l *link) serve(ctx context.Context, nc net.Conn) {
	c := l.add(nc, metalog.NoNode)
	if c == nil {
		return
	}
	defer c.Close()
	select {
	case l.arrived <- c:
	case <-l.life.Done():
		return
	case <-ctx.Done():
		return
	}
	select {
	case <-c.closed:
	case <-ctx.Done():
	}
}

// Accept implements net.Listener.
func (l *link) Accept() (net.Conn, error) {
	if l.life.Err() != nil { // queued connections are already closed
		return nil, io.EOF
	}
	select {
	case nc := <-l.arrived:
		return nc, nil
	case <-l.life.Done():
		return nil, io.EOF
	}
}

// Close implements net.Listener.
func (l *link) Close() error {
	l.mu.Lock()
	conns := l.conns
	l.conns = nil
	l.mu.Unlock()
	l.end()
	for c := range conns {
		c.Close()
	}
	return nil
}

// disconnect closes all open connections. The link still accepts and opens new ones.
func (l *link) disconnect() {
	for _, c := range l.list() {
		c.Close()
	}
}

// disconnectFrom closes the connections for requests to one voter.
func (l *link) disconnectFrom(id int32) {
	for _, c := range l.list() {
		if c.to == id {
			c.Close()
		}
	}
}

func (l *link) list() []*linkConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.conns))
}

// A voterAddr is raft's address of a voter: its id.
type voterAddr raft.ServerAddress

// Network implements net.Addr.
func (voterAddr) Network() string { return "voter" }

// String implements net.Addr.
func (a voterAddr) String() string { return string(a) }

// Addr implements net.Listener.
func (l *link) Addr() net.Addr { return voterAddr(metalog.AddressOf(l.self)) }

// Dial implements raft.StreamLayer.
func (l *link) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, err := metalog.ParseAddress(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(l.life, timeout)
	defer cancel()
	nc, err := l.open(ctx, id)
	if err != nil {
		return nil, dialError{err}
	}
	if c := l.add(nc, id); c != nil {
		return &requestConn{Conn: c, timeout: timeout}, nil
	}
	nc.Close()
	return nil, net.ErrClosed
}

// A dialError is the failure to open a connection.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

// bytesPerTimeout is the amount of data for which a request gets one more request timeout. raft uses the same value for
// snapshots.
const bytesPerTimeout = raft.DefaultTimeoutScale

// A requestConn extends the deadline of a request as the request is written, because a single entry can be too large to
// cross a slow link within the request timeout. It is used by one goroutine at a time.
type requestConn struct {
	net.Conn
	timeout  time.Duration
	deadline time.Time // raft sets it before each request
}

// SetDeadline implements net.Conn.
func (c *requestConn) SetDeadline(t time.Time) error {
	c.deadline = t
	return c.Conn.SetDeadline(t)
}

// Write implements net.Conn.
func (c *requestConn) Write(b []byte) (written int, err error) {
	for chunk := range slices.Chunk(b, bytesPerTimeout) {
		extension := c.timeout / bytesPerTimeout * time.Duration(len(chunk))
		if err := c.SetDeadline(c.deadline.Add(extension)); err != nil {
			return written, err
		}
		n, err := c.Conn.Write(chunk)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
