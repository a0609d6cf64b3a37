//go:build !linux || !(amd64 || arm64) || race

package socket

import "net"

// A Conn is a TCP connection that uses ordinary system calls in this build.
type Conn struct{ *net.TCPConn }

func newConn(tcp *net.TCPConn) *Conn { return &Conn{tcp} }
