package pagecache

import "golang.org/x/sys/unix"

// writeBack must not use the SYNC_FILE_RANGE_WAIT flags. They consume the file's write error, so that the next sync
// would report success for lost bytes.
func writeBack(fd uintptr, position, size int64) {
	_ = unix.SyncFileRange(int(fd), position, size, unix.SYNC_FILE_RANGE_WRITE)
}

func evict(fd uintptr, position, size int64) {
	_ = unix.Fadvise(int(fd), position, size, unix.FADV_DONTNEED)
}

func writing(fd uintptr, position, size int64) bool {
	var pages unix.Cachestat_t
	err := unix.Cachestat(uint(fd), &unix.CachestatRange{Off: uint64(position), Len: uint64(size)}, &pages, 0)
	return err == nil && pages.Writeback > 0
}
