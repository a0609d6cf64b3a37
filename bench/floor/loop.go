//go:build linux

package main

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A node is the state of the process.
type node struct {
	id      int
	address netip.AddrPort // node i listens on the port of node 1 plus i-1
	dir     string
	poll    int

	conns     map[int]*conn   // by descriptor
	followers map[int32]*conn // by node ID

	topics  map[string][]*partition // led by this node
	copies  map[uint32]*partition   // followed by this node, by the leader's ID for them
	lastID  uint32
	waiting []*conn // clients whose response waits for followers
}

// A conn is a connection to a client, a leader or a follower. Its socket blocks, and is read only when it is readable.
type conn struct {
	fd      int
	in, out []byte

	// For a connection to a follower: the batches that were forwarded, and how many of them it has written.
	toFollower  bool
	sent, acked int

	needs []need // what must happen before out is sent
}

// A need is met when a follower has acknowledged count batches.
type need struct {
	follower *conn
	count    int
}

// readSize is small enough for the bytes to stay in the processor's cache until they are written.
const readSize = 128 << 10

func (n *node) serve() {
	listener := must(unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0))
	check(unix.SetsockoptInt(listener, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1))
	check(unix.Bind(listener, n.addressOf(n.id)))
	check(unix.Listen(listener, 128))
	n.watch(listener)
	var events [64]unix.EpollEvent
	for {
		ready, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(n.poll), uintptr(unsafe.Pointer(&events)), uintptr(len(events)), ^uintptr(0), 0, 0)
		if failed(errno) {
			continue
		}
		for _, e := range events[:ready] {
			if int(e.Fd) != listener {
				n.read(n.conns[int(e.Fd)])
			} else if fd, _, err := unix.Accept(listener); err == nil {
				n.watch(fd)
			}
		}
	}
}

func (n *node) addressOf(id int) *unix.SockaddrInet4 {
	return &unix.SockaddrInet4{Addr: n.address.Addr().As4(), Port: int(n.address.Port()) + id - n.id}
}

func (n *node) watch(fd int) *conn {
	check(unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1))
	check(unix.EpollCtl(n.poll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}))
	n.conns[fd] = &conn{fd: fd, in: make([]byte, 0, readSize)}
	return n.conns[fd]
}

// follower returns the connection to a follower, and opens it if necessary.
func (n *node) follower(id int32) *conn {
	if n.followers[id] == nil {
		fd := must(unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0))
		check(unix.Connect(fd, n.addressOf(int(id))))
		n.followers[id] = n.watch(fd)
		n.followers[id].toFollower = true
	}
	return n.followers[id]
}

// read reads once from a readable connection, and handles the frames that are complete.
func (n *node) read(c *conn) {
	free := c.in[len(c.in):cap(c.in)]
	got, _, errno := unix.RawSyscall(unix.SYS_READ, uintptr(c.fd), uintptr(unsafe.Pointer(&free[0])), uintptr(len(free)))
	switch {
	case errno == unix.EINTR:
		return
	case errno != 0 || got == 0:
		unix.Close(c.fd)
		delete(n.conns, c.fd)
		return
	case c.toFollower:
		c.acked += int(got) // one byte for each batch
		n.waiting = slices.DeleteFunc(n.waiting, (*conn).respond)
		return
	}
	rest, size := c.in[:len(c.in)+int(got)], 0
	for ; len(rest) >= 4; rest, size = rest[size:], 0 {
		if size = 4 + int(binary.BigEndian.Uint32(rest)); size > len(rest) {
			break
		}
		n.handle(c, rest[4:size])
	}
	if len(rest) < len(c.in)+int(got) {
		rest = c.in[:copy(c.in[:cap(c.in)], rest)]
	}
	c.in = slices.Grow(rest, max(size-len(rest), 1))
	if !c.respond() {
		n.waiting = append(n.waiting, c)
	}
}

// respond sends the connection's output if its needs are met, and reports whether they are.
func (c *conn) respond() bool {
	if slices.ContainsFunc(c.needs, func(n need) bool { return n.follower.acked < n.count }) {
		return false
	}
	send(c.fd, c.out, 0)
	c.out, c.needs = c.out[:0], c.needs[:0]
	return true
}

// The system calls below are raw, because telling Go's scheduler about them costs time and wakes its monitor thread.

func send(fd int, b []byte, flags uintptr) {
	for len(b) > 0 {
		n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), flags, 0, 0)
		if !failed(errno) {
			b = b[n:]
		}
	}
}

func sendFile(fd, file int, from, to int64) {
	for from < to {
		_, _, errno := unix.RawSyscall6(unix.SYS_SENDFILE, uintptr(fd), uintptr(file), uintptr(unsafe.Pointer(&from)), uintptr(to-from), 0, 0)
		failed(errno)
	}
}

func write(file int, b []byte) {
	for len(b) > 0 {
		n, _, errno := unix.RawSyscall(unix.SYS_WRITE, uintptr(file), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		if !failed(errno) {
			b = b[n:]
		}
	}
}

// failed reports whether a system call was interrupted. Any other error ends the process.
func failed(errno unix.Errno) bool {
	if errno != 0 && errno != unix.EINTR {
		check(errno)
	}
	return errno != 0
}
