package records

import (
	"io"
	"os"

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
