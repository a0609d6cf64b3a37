package serverstart

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// detached gives the daemon no console, so that neither Ctrl-C nor closing the window stops it.
func detached() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS | windows.CREATE_NEW_PROCESS_GROUP}
}
