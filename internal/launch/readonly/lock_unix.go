//go:build unix

package readonly

import (
	"io"

	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/vfs"
)

// isLocked reports whether another process has the fcntl lock that Kafka and gregor take.
func isLocked(f vfs.File) bool {
	fd, ok := f.Fd()
	whole := unix.Flock_t{Type: unix.F_RDLCK, Whence: io.SeekStart}
	return ok && unix.FcntlFlock(fd, unix.F_GETLK, &whole) == nil && whole.Type != unix.F_UNLCK
}
