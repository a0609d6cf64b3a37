package vfs

import "golang.org/x/sys/unix"

// syncData is fdatasync: bytes and size, but not the modification time, become durable.
func syncData(fd int) error {
	err := unix.Fdatasync(fd)
	if err == unix.ENOSYS { // nothing was attempted, so this does not retry a failed sync
		return unix.Fsync(fd)
	}
	return err
}
