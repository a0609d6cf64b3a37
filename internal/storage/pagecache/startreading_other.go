//go:build !linux

package pagecache

// StartReading reports that this system cannot read into the page cache without copying.
func StartReading(File, int64, int64) bool { return false }
