// Package neterr recognizes socket errors on every platform. On Windows, constants such as syscall.ECONNREFUSED exist
// but never match the errors of real sockets, which have Winsock's numbers.
package neterr

import (
	"errors"
	"runtime"
	"syscall"
)

// Winsock's error numbers. Package syscall defines only some of them, and only for Windows.
const (
	netnameDeleted  syscall.Errno = 64 // a reset, as reported for overlapped I/O
	wsaeaddrinuse   syscall.Errno = 10048
	wsaeconnaborted syscall.Errno = 10053
	wsaeconnreset   syscall.Errno = 10054
	wsaeshutdown    syscall.Errno = 10058
	wsaeconnrefused syscall.Errno = 10061
)

// InUse reports whether an address could not be bound because another socket has it.
func InUse(err error) bool { return is(err, syscall.EADDRINUSE, wsaeaddrinuse) }

// Refused reports whether a connection attempt failed because nothing listens at the address.
func Refused(err error) bool { return is(err, syscall.ECONNREFUSED, wsaeconnrefused) }

// Reset reports whether the peer has reset the connection.
func Reset(err error) bool {
	return is(err, syscall.ECONNRESET, wsaeconnreset, wsaeconnaborted, netnameDeleted)
}

// Broken reports whether the peer has reset the connection, or has closed it before a write.
func Broken(err error) bool { return Reset(err) || is(err, syscall.EPIPE, wsaeshutdown) }

// is matches the Unix error on Windows too, because in-memory networks return it.
func is(err error, unix syscall.Errno, winsock ...syscall.Errno) bool {
	if runtime.GOOS == "windows" {
		for _, errno := range winsock {
			if errors.Is(err, errno) {
				return true
			}
		}
	}
	return errors.Is(err, unix)
}
