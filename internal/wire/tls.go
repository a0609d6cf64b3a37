package wire

import (
	"crypto/tls"
	"net"
	"sync"
	"time"
)

const (
	recordSize = 16 << 10  // the most that a record of TLS holds
	gatherSize = 256 << 10 // of records that leave in one system call
)

// A transport is the socket of a connection as TLS, and a login without it, use it.
type transport struct {
	net.Conn

	// Owned by the reading goroutine.
	visit   *visit        // until the client has logged in
	turns   chan struct{} // during the handshake: Server.handshakes
	hasTurn bool
	reader  *Conn // while that reads requests
	drained bool  // the last read got all there was
	first   [4]byte

	// mu is needed because TLS writes while it reads, too: alerts, and new keys.
	mu struct {
		sync.Mutex
		gathered *buffer // nil: records leave at once
	}
}

// shakeHands puts TLS between the connection and its socket.
func (c *Conn) shakeHands(t *transport) error {
	with := c.guard.TLS()
	stream := tls.Server(t, with.Server())
	t.turns = c.server.handshakes
	err := stream.Handshake()
	t.endTurn()
	if t.turns = nil; err != nil {
		return err
	}
	c.stream, c.tls = stream, t
	if !c.guard.Protocol.SASL() {
		c.req.Caller.Principal, err = with.Principal(stream.ConnectionState())
	}
	return err
}

// takeTurn waits until a handshake may compute: a storm of them leaves a processor to those who are connected. No turn is
// held while the client is waited for.
func (t *transport) takeTurn() error {
	select {
	case t.turns <- struct{}{}:
		t.hasTurn = true
		return nil
	case <-t.visit.conn.ctx.Done():
		return net.ErrClosed
	}
}

func (t *transport) endTurn() {
	if t.hasTurn {
		t.hasTurn = false
		<-t.turns
	}
}

// Read is called when TLS has no whole record left, so that it may wait: the answers that were gathered leave first.
func (t *transport) Read(p []byte) (int, error) {
	if c := t.reader; c != nil {
		if err := c.flush(); err != nil {
			return 0, err
		}
		if t.drained {
			c.in.frames = 0
		}
	}
	t.endTurn()
	n, err := t.Conn.Read(p)
	t.drained = n < len(p)
	if t.visit != nil && err == nil {
		if t.visit.add(n); t.turns != nil {
			err = t.takeTurn()
		}
	}
	return n, err
}

// Write sends a record, or gathers it.
func (t *transport) Write(p []byte) (n int, err error) {
	t.endTurn()
	t.mu.Lock()
	defer t.mu.Unlock()
	g := t.mu.gathered
	if g == nil {
		return t.Conn.Write(p)
	}
	if len(g.b)+len(p) > cap(g.b) {
		_, err = t.Conn.Write(g.b)
		g.b = g.b[:0]
	}
	g.b = append(g.b, p...)
	return len(p), err
}

// gather sends the records that write makes in few system calls.
func (t *transport) gather(write func() error) error {
	g := getBuffer(gatherSize)
	defer putBuffer(g)
	t.mu.Lock()
	t.mu.gathered = g
	t.mu.Unlock()
	err := write()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.gathered = nil; err == nil {
		_, err = t.Conn.Write(g.b)
	}
	return err
}

// SetWriteDeadline cuts the 5 s short that TLS gives its last alert, while a client that does not read holds up a stop.
func (t *transport) SetWriteDeadline(at time.Time) error {
	if t.reader != nil || t.visit != nil {
		at = time.Now().Add(100 * time.Millisecond)
	}
	return t.Conn.SetWriteDeadline(at)
}

// readTLS is read through TLS. The beginning of a request is waited for without a buffer.
func (c *Conn) readTLS(want int) (n int, err error) {
	if c.in.releaseIfEmpty(); c.in.buf != nil {
		return c.readStream(c.in.room(want))
	}
	n, err = c.readStream(c.tls.first[:])
	return copy(c.in.room(want), c.tls.first[:n]), err
}

// readStream keeps an error that comes with bytes for the next read, as TLS does itself: they may be the last request.
func (c *Conn) readStream(p []byte) (int, error) {
	c.touch()
	n, err := c.stream.Read(p)
	if n > 0 {
		c.touch()
		return n, nil
	}
	return 0, err
}
