package tlsconf

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"iter"
	"net"
)

// shakeHands connects two contexts in memory, whatever their hosts are called. (Kafka class SslEngineValidator.)
func shakeHands(client, server *Context) error {
	_, err := handshake(client.client("", false), server.server)
	return err
}

// handshake runs the two sides in turns, the server as a coroutine, and returns the state of the server.
func handshake(client, server *tls.Config) (state tls.ConnectionState, err error) {
	var up, down bytes.Buffer
	var serverErr error
	resume, stop := iter.Pull(func(yield func(struct{}) bool) {
		conn := tls.Server(&turnConn{in: &up, out: &down, pass: func() { yield(struct{}{}) }}, server)
		serverErr = conn.Handshake()
		state = conn.ConnectionState()
	})
	conn := tls.Client(&turnConn{in: &down, out: &up, pass: func() { resume() }}, client)
	if err = conn.Handshake(); err == nil {
		_, _ = conn.Read(make([]byte, 1)) // in TLS 1.3 the server has yet to judge the client
	}
	stop()
	return state, cmp.Or(err, serverErr)
}

// A turnConn lets the other side run when it has nothing to read, and ends if that brings nothing.
type turnConn struct {
	net.Conn // nil: a handshake only reads and writes
	in, out  *bytes.Buffer
	pass     func()
}

func (c *turnConn) Write(p []byte) (int, error) { return c.out.Write(p) }

func (c *turnConn) Read(p []byte) (int, error) {
	if c.in.Len() == 0 {
		c.pass()
	}
	return c.in.Read(p)
}
