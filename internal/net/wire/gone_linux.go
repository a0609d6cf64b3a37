package wire

import "golang.org/x/sys/unix"

// ClientGone reports whether the client has closed its end of the connection. A connection does not notice that by itself
// while its Handler waits. It costs a system call, and is always false on other systems than Linux.
func (r *Request) ClientGone() (gone bool) {
	if r.Conn == nil || r.Conn.raw == nil {
		return false
	}
	err := r.Conn.raw.Control(func(fd uintptr) {
		fds := [1]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		n, err := unix.Poll(fds[:], 0)
		gone = err == nil && n > 0
	})
	return gone || err != nil
}
