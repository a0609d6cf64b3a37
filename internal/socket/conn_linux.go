//go:build (amd64 || arm64) && !race

package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// shortMax is the size of the longest read or write that bypasses the scheduler.
const shortMax = 64 << 10

// A Conn is a TCP connection whose short reads and writes bypass the scheduler. They use recvfrom and sendto, which also skip
// the kernel's file layer. They wait in Go's network poller, so deadlines and Close work as usual.
type Conn struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
}

// A transfer is the state of one Read or Write. It is reused, to avoid an allocation for each call.
type transfer struct {
	try func(fd uintptr) (done bool)

	mu  sync.Mutex // held for the whole call, like the lock that package net has for each direction
	p   []byte
	n   int
	err error
}

func newConn(tcp *net.TCPConn) *Conn {
	c := &Conn{TCPConn: tcp}
	c.raw, _ = tcp.SyscallConn() // it fails only for the zero value
	c.in.try, c.out.try = c.in.receive, c.out.send
	return c
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return c.TCPConn.Read(p)
	}
	n, err := c.run("read", &c.in, p, c.raw.Read)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	if len(p) > shortMax {
		return c.TCPConn.Write(p)
	}
	return c.run("write", &c.out, p, c.raw.Write)
}

// run repeats t.try until it is done. It returns the same errors as package net.
func (c *Conn) run(op string, t *transfer, p []byte, poll func(func(uintptr) bool) error) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.p, t.n, t.err = p, 0, nil
	err := poll(t.try)
	t.p = nil
	if failed, ok := err.(*net.OpError); ok {
		failed.Op = op
	} else if t.err != nil {
		err = &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, t.err)}
	}
	return t.n, err
}

func (t *transfer) receive(fd uintptr) (done bool) {
	for {
		n, err := Read(fd, t.p)
		if err != syscall.EINTR {
			t.n, t.err = max(n, 0), err
			return err != syscall.EAGAIN
		}
	}
}

func (t *transfer) send(fd uintptr) (done bool) {
	for t.n < len(t.p) {
		n, _, errno := syscall.RawSyscall6(syscall.SYS_SENDTO, fd, uintptr(unsafe.Pointer(&t.p[t.n])), uintptr(len(t.p)-t.n), syscall.MSG_NOSIGNAL, 0, 0)
		switch errno {
		case 0:
			t.n += int(n)
		case syscall.EINTR:
		case syscall.EAGAIN:
			return false
		default:
			t.err = errno
			return true
		}
	}
	return true
}

// Read is read(2) for a non-blocking socket.
func Read(fd uintptr, p []byte) (int, error) {
	if len(p) > shortMax {
		return syscall.Read(int(fd), p)
	}
	n, _, errno := syscall.RawSyscall6(syscall.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), 0, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
