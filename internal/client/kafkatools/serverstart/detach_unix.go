//go:build unix

package serverstart

import "syscall"

// detached gives a process its own session, so that it outlives the terminal.
func detached() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
