package wire

import (
	"cmp"
	"io"

	"golang.org/x/sys/unix"
)

// A writer is the state of one send or sendfile. Its functions are made once, since a
// closure for each call would be garbage.
type writer struct {
	b    []byte // what send has left
	file int    // the descriptor that sendfile reads, from pos, left bytes
	pos  int64
	left int
	err  error

	warned bool // that sendfile is not supported

	send, sendfile func(fd uintptr) (done bool)
}

func (c *Conn) initWriter() {
	wr := &c.wr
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

// writeMore writes bytes that a file follows: the kernel may wait for it to fill a packet.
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

// sendSlice sends a stretch of a file. The kernel copies nothing, and the shared position of
// the descriptor stays where it is.
func (c *Conn) sendSlice(f *file) error {
	fd, ok := f.slice.Fd()
	if !ok || !c.direct() {
		return c.copySlice(f, 0)
	}
	c.wr.file, c.wr.pos, c.wr.left, c.wr.err = int(fd), f.slice.Position(), f.slice.Size(), nil
	if err := c.raw.Write(c.wr.sendfile); err != nil || !isUnsupported(c.wr.err) {
		return cmp.Or(err, c.wr.err)
	}
	// The next range tries sendfile again, because it may be on another file system.
	if !c.wr.warned {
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
