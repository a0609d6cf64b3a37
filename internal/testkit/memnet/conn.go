package memnet

import (
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"time"
)

// A Conn is one end of a connection.
type Conn struct {
	host, peer    *Host
	local, remote net.Addr
	in, out       *stream
	closed        atomic.Bool
	abortive      atomic.Bool // see SetLinger
}

// newPair returns the two ends of a connection that uses the given links.
func newPair(dialer, listener net.Addr, toListener, toDialer *Link) (near, far *Conn) {
	there, back := newStream(toListener), newStream(toDialer)
	return &Conn{local: dialer, remote: listener, in: back, out: there},
		&Conn{local: listener, remote: dialer, in: there, out: back}
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.in.read(p)
	return n, c.wrapError("read", err)
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.out.write(p)
	return n, c.wrapError("write", err)
}

// Close implements net.Conn. The peer can still read what was written, and then gets io.EOF.
func (c *Conn) Close() error {
	if c.closed.Swap(true) {
		return c.wrapError("close", net.ErrClosed)
	}
	if c.abortive.Load() {
		c.in.abandon()
		c.reset()
	} else {
		c.shut()
	}
	return nil
}

// SetLinger makes Close reset the connection if seconds is 0, like net.TCPConn.SetLinger.
func (c *Conn) SetLinger(seconds int) error {
	c.abortive.Store(seconds == 0)
	return nil
}

// shut closes both directions at this end, and notifies the peer after the data that was written.
func (c *Conn) shut() {
	c.host.forget(c)
	c.out.endWrites(net.ErrClosed)
	c.in.abandon()
	c.out.send(func() {
		c.out.finish()
		c.in.endWrites(syscall.EPIPE)
	})
}

// CloseWrite closes the sending direction, like net.TCPConn.CloseWrite.
func (c *Conn) CloseWrite() error {
	if c.closed.Load() {
		return c.wrapError("close", net.ErrClosed)
	}
	c.out.endWrites(syscall.EPIPE)
	c.out.send(c.out.finish)
	return nil
}

// reset aborts both directions and discards unread data. It takes effect immediately at this end, and at the peer once
// the notification has crossed the link.
func (c *Conn) reset() {
	c.host.forget(c)
	c.in.failReads()
	c.out.endWrites(syscall.ECONNRESET)
	c.out.send(func() {
		c.out.failReads()
		c.in.endWrites(syscall.ECONNRESET)
	})
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.reading, t)
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.out.setDeadline(&c.out.writing, t)
	return nil
}

// wrapError adds the operation and the addresses to an error. It leaves io.EOF unwrapped, as io.Reader requires.
func (c *Conn) wrapError(op string, err error) error {
	if err == nil || isEOF(err) {
		return err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}
