package wire

import (
	"cmp"
	"io"

	"golang.org/x/sys/unix"
)

// A writer is the state of one sendmsg or sendfile call. Its closures are created once per connection, to avoid an
// allocation for each call.
type writer struct {
	b    []byte // bytes that send has yet to write
	file int    // sendfile reads left bytes from this descriptor, starting at pos
	pos  int64
	left int
	err  error

	warned bool // the lack of sendfile support has been logged

	corked int // the value that cork gives TCP_CORK

	send, sendfile func(fd uintptr) (done bool)
	cork           func(fd uintptr)
}

func (c *Conn) initWriter() {
	wr := &c.wr
	wr.cork = func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, wr.corked) }
	wr.send = func(fd uintptr) bool {
		for len(wr.b) > 0 {
			n, err := unix.SendmsgN(int(fd), wr.b, nil, nil, unix.MSG_MORE)
			switch err {
			case nil:
				wr.b = wr.b[n:]
			case unix.EINTR:
			case unix.EAGAIN:
				return false
			default:
				wr.err = err
				return true
			}
		}
		return true
	}
	wr.sendfile = func(fd uintptr) bool {
		// The socket never blocks, so a slow client holds no permit.
		defer c.server.cfg.Disk.AcquireRead(uintptr(wr.file), wr.pos, int64(wr.left)).Release()
		for wr.left > 0 {
			n, err := unix.Sendfile(int(fd), wr.file, &wr.pos, wr.left)
			switch {
			case err == nil && n == 0:
				wr.err = io.ErrUnexpectedEOF
				return true
			case err == nil:
				wr.left -= n
			case err == unix.EINTR:
			case err == unix.EAGAIN:
				return false
			default:
				wr.err = err
				return true
			}
		}
		return true
	}
}

// cork makes the kernel hold back packets that are not full, or send them. Without it, the end of each file range and
// the few bytes after the last one would be packets of their own, and each would wake the client. An error is ignored,
// because it costs only those packets.
func (c *Conn) cork(on bool) {
	if !c.direct() {
		return
	}
	c.wr.corked = 0
	if on {
		c.wr.corked = 1
	}
	_ = c.raw.Control(c.wr.cork)
}

// writeMore writes bytes that a file range follows. It uses MSG_MORE, so that the kernel can put both in one packet.
func (c *Conn) writeMore(b []byte) error {
	if !c.direct() {
		_, err := c.stream.Write(b)
		return err
	}
	c.wr.b, c.wr.err = b, nil
	err := c.raw.Write(c.wr.send)
	b, c.wr.b = c.wr.b, nil
	switch {
	case err != nil:
	case isUnsupported(c.wr.err):
		_, err = c.stream.Write(b)
	default:
		err = c.wr.err
	}
	return err
}

// sendSlice sends a file range with sendfile, which copies nothing and does not move the descriptor's shared file
// position. It falls back to copySlice.
func (c *Conn) sendSlice(f *file) error {
	fd, ok := f.slice.Fd()
	if !ok || !c.direct() {
		return c.copySlice(f, 0)
	}
	c.wr.file, c.wr.pos, c.wr.left, c.wr.err = int(fd), f.slice.Position(), f.slice.Size(), nil
	switch err := c.raw.Write(c.wr.sendfile); {
	case err == nil && c.wr.err == unix.EIO: // a plain read reports the disk's error to the log, if it happens again
	case err != nil || !isUnsupported(c.wr.err):
		return cmp.Or(err, c.wr.err)
	case !c.wr.warned: // the next range tries sendfile again, because it may be on another file system
		c.wr.warned = true
		c.server.cfg.Logger.Info("sendfile is not supported, so records are copied through memory", "client", c.nc.RemoteAddr(), "err", c.wr.err)
	}
	return c.copySlice(f, f.slice.Size()-c.wr.left)
}

// isUnsupported reports whether sendfile or sendmsg failed for a reason that plain reads and writes may not have: the
// file system cannot splice, a sandbox denies the call, or the kernel has no memory for its pipe.
func isUnsupported(err error) bool {
	switch err {
	case unix.EINVAL, unix.ENOSYS, unix.EOPNOTSUPP, unix.EPERM, unix.EACCES, unix.EXDEV, unix.ESPIPE, unix.EOVERFLOW, unix.ENOMEM:
		return true
	}
	return false
}
