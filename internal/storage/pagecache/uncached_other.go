//go:build !linux

package pagecache

func setDirect(fd uintptr, on bool) bool { return false }
