//go:build unix

package vfs

import (
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/internal/support/filemode"
)

func openLockFile(name string) (*os.File, error) {
	return os.OpenFile(name, os.O_RDWR|os.O_CREATE, filemode.File)
}

// lockWhole takes the fcntl lock that Java's FileChannel.tryLock takes.
func lockWhole(f *os.File) error {
	whole := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart}
	err := ignoringEINTR(func() error { return unix.FcntlFlock(f.Fd(), unix.F_SETLK, &whole) })
	if err == unix.EAGAIN || err == unix.EACCES {
		return ErrLocked
	}
	return err
}
