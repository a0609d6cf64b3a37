//go:build !linux

package pagecache

func writeBack(fd uintptr, position, size int64) {}

func evict(fd uintptr, position, size int64) {}

func writing(fd uintptr, position, size int64) bool { return false }
