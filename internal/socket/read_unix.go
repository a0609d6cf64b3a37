//go:build unix && (!linux || !(amd64 || arm64) || race)

package socket

import "syscall"

// Read is read(2) for a non-blocking socket.
func Read(fd uintptr, p []byte) (int, error) { return syscall.Read(int(fd), p) }
