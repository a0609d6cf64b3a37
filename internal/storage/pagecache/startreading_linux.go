package pagecache

import "golang.org/x/sys/unix"

// readRequestMax is Linux's default read-ahead window. The kernel may ignore the part of a hint that exceeds it.
const readRequestMax = 128 << 10

// StartReading starts to read size bytes at position into the page cache, and reports whether it could.
func StartReading(f File, position, size int64) bool {
	fd, ok := f.Fd()
	for at := int64(0); ok && at < size; at += readRequestMax {
		ok = unix.Fadvise(int(fd), position+at, min(readRequestMax, size-at), unix.FADV_WILLNEED) == nil
	}
	return ok
}
