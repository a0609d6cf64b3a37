package diskspace

import (
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/vfs"
)

// allocate makes a file of the given size occupy want bytes, without writing them if the file system can do that.
func allocate(f vfs.File, size, want int64) error {
	const zfsMagic = 0x2fc12fc1 // ZFS accepts fallocate, but reserves nothing
	var kind unix.Statfs_t
	fd, ok := f.Fd()
	if !ok || unix.Fstatfs(int(fd), &kind) != nil || kind.Type == zfsMagic {
		return fill(f, size, want)
	}
	err := unix.Fallocate(int(fd), 0, 0, want)
	switch {
	case err == nil:
		return nil
	case vfs.IsFull(err):
		return &fs.PathError{Op: "fallocate", Path: f.Name(), Err: err}
	}
	return fill(f, size, want)
}
