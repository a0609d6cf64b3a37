package launcher

import (
	"os/exec"
	"syscall"
)

// endWithThread makes the kernel send SIGTERM to a command when the thread that starts it ends, so also after kill -9. Unlike
// SIGKILL, that lets a test runner end its own children.
func endWithThread(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} }
