package vfs

import (
	"errors"
	"syscall"
)

// isUnsupported reports whether a sync was not attempted because the file system or the kernel does not implement it.
func isUnsupported(err error) bool {
	return errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)
}
