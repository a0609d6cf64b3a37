package peer

import (
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"runtime/metrics"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// directWaitMax is how long a read waits in the kernel. The kernel rounds it up to its timer tick.
	directWaitMax = 2 * time.Millisecond
	// quickReadsMin is how many consecutive reads must end within directWaitMax before reads wait in the kernel.
	quickReadsMin = 8
	// yieldInterval is the time between two checks for a spare processor. It is below the 10 ms after which Go preempts.
	yieldInterval = 5 * time.Millisecond
	// busyBackoff is how long reads use the network poller after a check has found no spare processor.
	busyBackoff = 50 * time.Millisecond
)

// A directConn is a TCP connection whose reads wait in the kernel, on the caller's thread, while responses come in quick
// succession. Otherwise they wait in Go's network poller as usual.
//
// Each wait in the poller lets the process go idle, and the next response then wakes up to three threads: the poller,
// a second scheduler thread and the runtime's monitor. That costs a follower more than receiving and writing a small
// batch. A read in the kernel wakes one thread, but it keeps one of the GOMAXPROCS processors from other goroutines. It
// is therefore short, and is used only while another processor is idle.
//
// Only one goroutine at a time may read or write. Deadlines and Close take effect within one wait.
type directConn struct {
	local, remote net.Addr

	// mu guards the fields below. It is held during a direct read or write.
	mu       sync.Mutex
	polled   polledSocket // nil while the socket is direct
	fd       int          // the direct socket, which blocks and which the poller does not know
	deadline time.Time

	// Owned by the goroutine that reads.
	quickReads int
	checkAt    time.Time // of the next check for a spare processor
	load       [2]metrics.Sample
}

// A polledSocket is a socket that is registered with Go's network poller.
type polledSocket interface {
	io.ReadWriteCloser
	syscall.Conn
	SetDeadline(time.Time) error
}

// withDirectReads returns a directConn that owns nc, or nc itself if it is not a plain TCP connection.
func withDirectReads(nc net.Conn) net.Conn {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return nc
	}
	return &directConn{
		local: tcp.LocalAddr(), remote: tcp.RemoteAddr(), polled: tcp,
		load: [...]metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/not-in-go:goroutines"}},
	}
}

// Read implements net.Conn.
func (c *directConn) Read(p []byte) (int, error) {
	began := time.Now()
	if c.quickReads >= quickReadsMin && began.After(c.checkAt) {
		c.chooseMode(began)
	}
	n, polled, err := c.tryDirect(began, func() (int, error) { return unix.Read(c.fd, p) })
	switch {
	case polled != nil:
		n, err = polled.Read(p)
		c.quickReads++
		if time.Since(began) > directWaitMax {
			c.quickReads = 0
		}
	case err == nil && n == 0 && len(p) > 0:
		err = io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *directConn) Write(p []byte) (int, error) {
	n, polled, err := c.tryDirect(time.Now(), func() (int, error) {
		n, err := unix.SendmsgN(c.fd, p, nil, nil, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
		if err == nil && n < len(p) {
			err = unix.EAGAIN
		}
		return n, err
	})
	if polled == nil {
		return n, err
	}
	more, err := polled.Write(p[n:])
	return n + more, err
}

// tryDirect runs a system call if the socket is direct. If it is not, or the call has to wait longer, tryDirect returns
// the polled socket with which the caller must continue.
func (c *directConn) tryDirect(now time.Time, call func() (int, error)) (n int, polled polledSocket, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.polled == nil && (c.deadline.IsZero() || now.Before(c.deadline)) {
		n, err = call()
		n = max(n, 0)
		if err != unix.EAGAIN && err != unix.EINTR {
			return n, nil, err
		}
	}
	return n, c.pollLocked(), nil
}

// chooseMode makes the socket direct if a processor is spare, and polled otherwise.
func (c *directConn) chooseMode(now time.Time) {
	metrics.Read(c.load[:])
	// The goroutine that waits for signals counts as outside Go, but it has no processor.
	occupied := int(c.load[0].Value.Uint64()) + max(int(c.load[1].Value.Uint64())-1, 0)
	spare := occupied < runtime.GOMAXPROCS(0)
	runtime.Gosched() // otherwise the runtime preempts this goroutine, and then monitors the process closely for a while
	c.mu.Lock()
	direct := spare && c.detachLocked() == nil
	c.mu.Unlock()
	c.checkAt = now.Add(yieldInterval)
	if !direct {
		suspendDirectReads(c)
	}
}

// suspendDirectReads makes a directConn polled for busyBackoff. It must not be called concurrently with Read.
func suspendDirectReads(nc net.Conn) {
	if c, ok := nc.(*directConn); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.pollLocked()
		c.checkAt = time.Now().Add(busyBackoff)
	}
}

// detachLocked makes the socket direct. Go removes a socket from its poller only when the descriptor is closed, so the
// socket gets a new one. After an error it remains polled.
func (c *directConn) detachLocked() error {
	if c.polled == nil {
		return nil
	}
	raw, err := c.polled.SyscallConn()
	if err != nil {
		return err
	}
	var dupErr error
	if err := raw.Control(func(fd uintptr) { c.fd, dupErr = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) }); err != nil || dupErr != nil {
		return errors.Join(err, dupErr)
	}
	timeout := unix.NsecToTimeval(int64(directWaitMax))
	if err = unix.SetsockoptTimeval(c.fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout); err == nil {
		err = unix.SetNonblock(c.fd, false)
	}
	if err != nil {
		return errors.Join(err, unix.Close(c.fd))
	}
	c.polled.Close()
	c.polled = nil
	return nil
}

// pollLocked makes the socket polled, and returns it. If the poller does not accept the socket, a read that has to wait
// fails.
func (c *directConn) pollLocked() polledSocket {
	if c.polled == nil {
		_ = unix.SetNonblock(c.fd, true) // it fails only for an invalid descriptor
		c.polled = os.NewFile(uintptr(c.fd), "tcp "+c.remote.String())
		c.polled.SetDeadline(c.deadline)
	}
	return c.polled
}

// Close implements net.Conn.
func (c *directConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pollLocked().Close()
}

// SetDeadline implements net.Conn.
func (c *directConn) SetDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	if c.polled == nil {
		return nil
	}
	return c.polled.SetDeadline(t)
}

// SetReadDeadline implements net.Conn. There is one deadline for both directions.
func (c *directConn) SetReadDeadline(t time.Time) error { return c.SetDeadline(t) }

// SetWriteDeadline implements net.Conn. There is one deadline for both directions.
func (c *directConn) SetWriteDeadline(t time.Time) error { return c.SetDeadline(t) }

// LocalAddr implements net.Conn.
func (c *directConn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *directConn) RemoteAddr() net.Addr { return c.remote }
