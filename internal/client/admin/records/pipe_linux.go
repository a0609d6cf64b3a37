package records

import (
	"cmp"
	"context"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// growPipe enlarges the kernel's buffer if in is a pipe, so that the writer and the reader wait for each other less often.
// A failure only costs speed.
func growPipe(in io.Reader) {
	const size = 1 << 20 // the default of /proc/sys/fs/pipe-max-size
	if file, ok := in.(*os.File); ok {
		if raw, err := file.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, size) })
		}
	}
}

// isObservablePipe reports whether awaitRead works for out.
func isObservablePipe(out io.Writer) bool { return hasType(out, fs.ModeNamedPipe) }

// awaitRead waits until the reader of a pipe has read all that was written to it. It fails like a write if the reader closes the
// pipe first. The kernel has no event for an empty pipe, so it polls, and less often the longer the reader takes.
func awaitRead(ctx context.Context, out io.Writer) error {
	const intervalMin, intervalMax = 10 * time.Microsecond, 50 * time.Millisecond
	raw, err := out.(*os.File).SyscallConn()
	if err != nil {
		return err
	}
	for began, interval := time.Now(), time.Duration(0); ctx.Err() == nil; {
		var unread uint32
		var isClosed bool
		var errIoctl error
		err := raw.Control(func(fd uintptr) {
			fds, timeout := []unix.PollFd{{Fd: int32(fd)}}, unix.NsecToTimespec(int64(interval))
			_, _ = unix.Ppoll(fds, &timeout, nil) // a signal only shortens the wait
			isClosed = fds[0].Revents&unix.POLLERR != 0
			unread, errIoctl = unix.IoctlGetUint32(int(fd), unix.TIOCINQ)
		})
		if err = cmp.Or(err, errIoctl); err != nil || unread == 0 {
			return err
		}
		if isClosed {
			_, err := out.Write([]byte("\n")) // causes SIGPIPE, as the next record would
			return cmp.Or[error](err, unix.EPIPE)
		}
		interval = min(max(time.Since(began)/8, intervalMin), intervalMax)
	}
	return context.Cause(ctx)
}
