package vfs

import "golang.org/x/sys/unix"

// CacheID identifies the page cache, which lasts until a reboot. It is "" if that is unknown.
func (l *osLock) CacheID() string {
	boot, _ := unix.Sysctl("kern.bootsessionuuid")
	return boot
}
