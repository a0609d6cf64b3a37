package logdir

import (
	"fmt"
	"io"
	"io/fs"

	"golang.org/x/sys/unix"
)

// A hostFileSystem implements fileSystem with syncfs(2). It uses the descriptor of the directory's lock file, which is
// open before the first write. A later descriptor would miss an error that another process's syncfs has received.
type hostFileSystem struct {
	dir  string
	fd   int
	stat unix.Stat_t
}

// fileSystemOf returns the file system of a locked log directory. It returns nil if that is not a file system of the
// host, or if syncfs is not known to report its errors.
func fileSystemOf(lock io.Closer, dir string) fileSystem {
	file, ok := lock.(interface{ Fd() (uintptr, bool) })
	if !ok {
		return nil
	}
	fd, ok := file.Fd()
	h := &hostFileSystem{dir: dir, fd: int(fd)}
	var kind unix.Statfs_t
	var kernel unix.Utsname
	if !ok {
		return nil
	}
	if unix.Fstat(h.fd, &h.stat) != nil || unix.Fstatfs(h.fd, &kind) != nil || unix.Uname(&kernel) != nil {
		return nil // syncing each file is always safe
	}
	if !syncfsReportsErrors(unix.ByteSliceToString(kernel.Release[:]), uint32(kind.Type)) {
		return nil
	}
	return h
}

// syncfsReportsErrors reports whether syncfs can be trusted with a kernel release and a type of file system.
func syncfsReportsErrors(release string, kind uint32) bool {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil {
		return false
	}
	if major < 5 || major == 5 && minor < 18 {
		return false // these kernels do not report all failures
	}
	switch kind {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return true
	}
	return false // for example, overlayfs drops errors and FUSE ignores the call
}

func (h *hostFileSystem) holds(dir string) bool {
	var stat unix.Stat_t
	return unix.Stat(dir, &stat) == nil && stat.Dev == h.stat.Dev
}

func (h *hostFileSystem) sync() error {
	var after unix.Statfs_t
	err := unix.Syncfs(h.fd)
	if err == nil {
		err = unix.Fstatfs(h.fd, &after)
	}
	if err == nil && after.Flags&unix.ST_RDONLY != 0 { // remounted after an error, so syncfs wrote nothing
		err = unix.EROFS
	}
	if err != nil {
		return &fs.PathError{Op: "syncfs", Path: h.dir, Err: err}
	}
	return nil
}
