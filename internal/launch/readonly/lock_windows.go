package readonly

import (
	"errors"

	"golang.org/x/sys/windows"

	"github.com/gregor-kafka/gregor/vfs"
)

// isLocked reports whether another process has the lock that Kafka and gregor take. On Windows it also excludes readers.
func isLocked(f vfs.File) bool {
	_, err := f.ReadAt(make([]byte, 1), 0)
	return errors.Is(err, windows.ERROR_LOCK_VIOLATION)
}
