//go:build unix

package logdir

import "syscall"

// hasOneLink reports whether a file of the host is known to have no other hard link.
func hasOneLink(path string) bool {
	var stat syscall.Stat_t
	err := syscall.Stat(path, &stat)
	return err == nil && stat.Nlink == 1
}
