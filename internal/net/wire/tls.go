package wire

import (
	"crypto/tls"
	"net"
	"sync"
	"time"
)

const (
	recordSize = 16 << 10  // maximum payload of a TLS record
	gatherSize = 256 << 10 // bytes of TLS records that are sent in one system call
)

// A transport wraps a connection's socket for TLS, and for SASL authentication without TLS.
type transport struct {
	net.Conn

	// Owned by the reading goroutine.
	pending *pendingConn  // nil once the client has authenticated
	turns   chan struct{} // Server.handshakes during the handshake, otherwise nil
	hasTurn bool
	reader  *Conn // set while the Conn reads requests
	drained bool  // the last read emptied the socket
	bulk    bool  // tlsBulkBytes are charged
	first   [4]byte
	last    lastBytes // of the handshake

	// mu is needed because crypto/tls also writes while it reads, for alerts and key updates.
	mu struct {
		sync.Mutex
		gathering bool    // otherwise records are sent immediately
		gathered  *buffer // nil if there are none
	}
}

// handshake performs the TLS handshake and switches the connection's stream to TLS.
func (c *Conn) handshake(t *transport) error {
	with := c.security.TLS()
	stream := tls.Server(t, with.Server())
	t.turns = c.server.handshakes
	err := stream.Handshake()
	t.endTurn()
	t.turns = nil
	if err != nil {
		return explainHandshake(err, t.last)
	}
	c.stream, c.tls = stream, t
	if !c.security.Protocol.SASL() {
		caller := c.req.Caller
		caller.Principal, err = with.Principal(stream.ConnectionState())
		c.setCaller(caller)
	}
	return err
}

// takeTurn waits until this handshake may use the CPU, so that a flood of handshakes leaves one processor for
// established connections. A turn is not held while waiting for the client.
func (t *transport) takeTurn() error {
	select {
	case t.turns <- struct{}{}:
		t.hasTurn = true
		return nil
	case <-t.pending.conn.ctx.Done():
		return net.ErrClosed
	}
}

func (t *transport) endTurn() {
	if t.hasTurn {
		t.hasTurn = false
		<-t.turns
	}
}

// Read is called when crypto/tls has no complete record left. It may block, so it first flushes the buffered responses.
func (t *transport) Read(p []byte) (int, error) {
	if c := t.reader; c != nil {
		if err := c.flush(); err != nil {
			return 0, err
		}
		if t.drained {
			c.in.frames = 0
		}
		if !t.bulk && len(p) > recordSize/2 {
			t.bulk = true
			c.charge(tlsBulkBytes)
		}
		c.countBuffers(true)
	}
	t.endTurn()
	n, err := t.Conn.Read(p)
	t.drained = n < len(p)
	if t.pending != nil && err == nil {
		t.pending.add(n)
		if t.turns != nil {
			t.last.add(p[:n])
			err = t.takeTurn()
		}
	}
	return n, err
}

// Write sends a TLS record, or buffers it during gather.
func (t *transport) Write(p []byte) (n int, err error) {
	t.endTurn()
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.mu.gathering {
		return t.Conn.Write(p)
	}
	if t.mu.gathered == nil {
		t.mu.gathered = getBuffer(gatherSize)
	}
	g := t.mu.gathered
	if len(g.b)+len(p) > cap(g.b) {
		_, err = t.Conn.Write(g.b)
		g.b = g.b[:0]
	}
	g.b = append(g.b, p...)
	return len(p), err
}

// gather calls write and sends the TLS records that it produces in few system calls.
func (t *transport) gather(write func() error) error {
	t.mu.Lock()
	t.mu.gathering = true
	t.mu.Unlock()
	err := write()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.gathering = false
	if err != nil {
		t.mu.gathered = nil
		return err
	}
	return t.sendGatheredLocked()
}

// sendGathered sends the records that have been gathered so far, and frees their buffer.
func (t *transport) sendGathered() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sendGatheredLocked()
}

func (t *transport) sendGatheredLocked() error {
	g := t.mu.gathered
	if g == nil {
		return nil
	}
	t.mu.gathered = nil
	defer putBuffer(g)
	_, err := t.Conn.Write(g.b)
	return err
}

// SetWriteDeadline shortens the 5 s that crypto/tls allows for its closing alert, so that a client that does not read
// cannot delay shutdown.
func (t *transport) SetWriteDeadline(at time.Time) error {
	if t.reader != nil || t.pending != nil {
		at = time.Now().Add(100 * time.Millisecond)
	}
	return t.Conn.SetWriteDeadline(at)
}

// readTLS is read for a TLS connection. It holds no buffer while it waits for the first bytes of a request.
func (c *Conn) readTLS(want int) (n int, err error) {
	c.in.releaseIfEmpty()
	if c.in.buf != nil {
		return c.readStream(c.in.room(want))
	}
	n, err = c.readStream(c.tls.first[:])
	return copy(c.in.room(want), c.tls.first[:n]), err
}

// readStream reads from the stream. If an error arrives with bytes, it returns only the bytes, because they may be the
// last request. The next read reports the error again.
func (c *Conn) readStream(p []byte) (int, error) {
	c.touch()
	n, err := c.stream.Read(p)
	if n > 0 {
		c.touch()
		return n, nil
	}
	return 0, err
}
