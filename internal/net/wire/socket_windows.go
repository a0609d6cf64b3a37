package wire

import (
	"errors"
	"net"
	"syscall"
)

// rawConn returns nil, because Go's sockets on Windows use completion ports and cannot be read without blocking. A
// connection then uses the methods of net.Conn, and never calls readNow or atEOF.
func rawConn(*net.TCPConn) syscall.RawConn { return nil }

func readNow(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

func atEOF(uintptr) bool { return false }
