//go:build unix && (!linux || !(amd64 || arm64) || race)

package wire

import "syscall"

// readSocket is read(2) for a non-blocking socket.
func readSocket(fd uintptr, p []byte) (int, error) { return syscall.Read(int(fd), p) }
