package vfs

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// blockUnit returns the unit of the block counts, which is f_frsize. f_bsize is only the preferred size of a
// transfer, and 256 times larger on virtiofs.
func blockUnit(st *unix.Statfs_t) int64 { return int64(cmp.Or(st.Frsize, st.Bsize)) }

// dropCache asks the kernel to drop the clean cached pages of a file. It is best effort.
func dropCache(fd int) { _ = unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) }
