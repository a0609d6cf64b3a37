//go:build unix

package wire

import (
	"io"
	"net"
	"syscall"
)

// rawConn returns the descriptor of a connection, or nil if it has none.
func rawConn(tcp *net.TCPConn) syscall.RawConn {
	raw, _ := tcp.SyscallConn()
	return raw
}

// readNow reads the available bytes without blocking. It fails with EAGAIN if there are none.
func readNow(fd uintptr, p []byte) (int, error) {
	for {
		n, err := readSocket(fd, p)
		if err == nil && n == 0 {
			return 0, io.EOF
		}
		if err != syscall.EINTR {
			return max(n, 0), err
		}
	}
}

// atEOF reports, without blocking, whether the peer has closed its end and left no unread bytes.
func atEOF(fd uintptr) bool {
	var b [1]byte
	n, _, err := syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	return n == 0 && err == nil
}
