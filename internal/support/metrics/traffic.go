package metrics

import (
	"net"
	"sync/atomic"
)

// Traffic counts the requests that a node sends over some connections, and their responses.
type Traffic struct {
	Requests, Responses atomic.Int64
	BytesOut, BytesIn   atomic.Int64
}

// Count returns a connection that adds to t, or nc itself if t is nil. The caller must read each response before it
// writes the next request, because a change of direction is what separates them.
func (t *Traffic) Count(nc net.Conn) net.Conn {
	if t == nil {
		return nc
	}
	return &countedConn{Conn: nc, traffic: t}
}

type countedConn struct {
	net.Conn
	traffic *Traffic
	sending atomic.Bool // the last transfer was a write
}

// Write implements net.Conn.
func (c *countedConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.traffic.BytesOut.Add(int64(n))
	if n > 0 && !c.sending.Swap(true) {
		c.traffic.Requests.Add(1)
	}
	return n, err
}

// Read implements net.Conn.
func (c *countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.traffic.BytesIn.Add(int64(n))
	if n > 0 && c.sending.Swap(false) {
		c.traffic.Responses.Add(1)
	}
	return n, err
}
