//go:build unix

package logdir

import (
	"io/fs"
	"syscall"
)

// mayHaveOtherLinks reports whether a file may have a second hard link. An in-memory file has none.
func mayHaveOtherLinks(_ string, info fs.FileInfo) bool {
	stat, onHost := info.Sys().(*syscall.Stat_t)
	return onHost && stat.Nlink != 1
}
