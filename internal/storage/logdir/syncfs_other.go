//go:build !linux

package logdir

import "io"

// fileSystemOf returns nil, because only Linux can sync one file system and report its errors.
func fileSystemOf(io.Closer, string) fileSystem { return nil }
