//go:build !linux

package diskspace

import "github.com/gregor-kafka/gregor/vfs"

// allocate makes a file of the given size occupy want bytes.
func allocate(f vfs.File, size, want int64) error { return fill(f, size, want) }
