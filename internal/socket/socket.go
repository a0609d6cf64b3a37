// Package socket reads and writes TCP connections without waking other threads.
//
// An ordinary system call tells Go's scheduler that the thread may block. In a process that was idle, that wakes the runtime's
// monitor, which then polls every 70 µs until the process is idle again. Short reads and writes of a non-blocking socket return
// within microseconds, so on Linux they bypass the scheduler. Files must never be accessed in this way, because a call on a
// hanging disk would stop the process at its next garbage collection.
//
// The race detector needs the ordinary calls to see that a write precedes the read at the other end, so its builds use those.
package socket

import "net"

// Wrap returns a *Conn for a TCP connection, and any other connection unchanged. Both can be used and closed afterwards.
func Wrap(nc net.Conn) net.Conn {
	if tcp, ok := nc.(*net.TCPConn); ok {
		return newConn(tcp)
	}
	return nc
}
