package pagecache

import (
	"os"

	"golang.org/x/sys/unix"
)

// Resident reports whether size bytes at position can probably be read without waiting for the disk. It returns false if
// the system cannot tell.
func Resident(f File, position, size int64) bool {
	fd, ok := f.Fd()
	var stat unix.Stat_t
	if !ok || unix.Fstat(int(fd), &stat) != nil {
		return false
	}
	last := min(position+size, stat.Size) - 1
	if last < position {
		return true
	}
	// cachestat needs Linux 6.5, and also counts the pages that are still being read.
	var pages unix.Cachestat_t
	counted := unix.Cachestat(uint(fd), &unix.CachestatRange{Off: uint64(position), Len: uint64(last + 1 - position)}, &pages, 0) == nil
	page := int64(os.Getpagesize())
	if counted && int64(pages.Cache) <= last/page-position/page {
		return false
	}
	for _, at := range []int64{position, last} {
		_, err := unix.Preadv2(int(fd), [][]byte{{0}}, at, unix.RWF_NOWAIT)
		if err != nil {
			return counted && err != unix.EAGAIN // not every file system supports RWF_NOWAIT
		}
	}
	return true
}
