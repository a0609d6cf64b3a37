//go:build !linux

package pagecache

// Resident returns false, because this system cannot tell whether a range is in the page cache.
func Resident(File, int64, int64) bool { return false }
