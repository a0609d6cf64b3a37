package vfs

import (
	"bytes"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// CacheID identifies the page cache of the locked file's file system, or is "" if that is unknown. If two processes get
// the same ID, the second one sees everything that the first one has written, synced or not.
//
// A file system loses its cache at a reboot, and when it is mounted again after a failure. Kernels before 6.8 reuse the
// IDs of mounts, and so may show only the reboot.
func (l *osLock) CacheID() string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	fd, _ := l.Fd()
	var stat unix.Statx_t
	err = unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, unix.STATX_MNT_ID|unix.STATX_MNT_ID_UNIQUE, &stat)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%s/%d", bytes.TrimSpace(boot), stat.Mnt_id)
}
