//go:build (amd64 || arm64) && !race

package wire

import (
	"os"
	"syscall"
	"unsafe"
)

// Short reads and writes of a non-blocking socket return within microseconds, so they do not tell the Go scheduler that
// the thread may block. Otherwise the scheduler often hands the goroutine's processor to another thread, which costs more
// than the call. They use recvfrom and sendto, which skip the kernel's file layer. The race detector needs the ordinary
// calls to see that a write precedes the read at the other end.

// shortMax is the size of the longest read or write that counts as short.
const shortMax = readBufferSize

// readSocket is read(2) for a non-blocking socket.
func readSocket(fd uintptr, p []byte) (int, error) {
	if len(p) > shortMax {
		return syscall.Read(int(fd), p)
	}
	n, _, errno := syscall.RawSyscall6(syscall.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), 0, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// A shortWriter is the state of one short write. Its closure is created once per connection.
type shortWriter struct {
	b     []byte // bytes that are yet to be written
	errno syscall.Errno
	write func(fd uintptr) (done bool)
}

func (w *shortWriter) writeNow(fd uintptr) (done bool) {
	for len(w.b) > 0 {
		n, _, errno := syscall.RawSyscall6(syscall.SYS_SENDTO, fd, uintptr(unsafe.Pointer(&w.b[0])), uintptr(len(w.b)), syscall.MSG_NOSIGNAL, 0, 0)
		switch errno {
		case 0:
			w.b = w.b[n:]
		case syscall.EINTR:
		case syscall.EAGAIN:
			return false
		default:
			w.errno = errno
			return true
		}
	}
	return true
}

// writeAll writes all of b to the client.
func (w *shortWriter) writeAll(c *Conn, b []byte) error {
	if !c.direct() || len(b) > shortMax {
		_, err := c.stream.Write(b)
		return err
	}
	if w.write == nil {
		w.write = w.writeNow
	}
	w.b, w.errno = b, 0
	err := c.raw.Write(w.write)
	w.b = nil
	if err == nil && w.errno != 0 {
		return os.NewSyscallError("sendto", w.errno)
	}
	return err
}
