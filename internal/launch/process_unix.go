//go:build unix

package launch

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// removeAfterExit starts a shell that deletes dir when its standard input ends, which the kernel causes however this
// process exits. The shell has its own session, so that it survives a signal to the process group. stop ends the input
// and waits for the shell. A system without /bin/sh gets no such child.
func removeAfterExit(dir string) (input *os.File, stop func()) {
	cmd := exec.Command("/bin/sh", "-c", `trap '' HUP INT TERM; read -r _; [ ! -e "$1" ] || command -p rm -rf -- "$1"`, "gregor-cleanup", dir)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = "/", []string{}, &syscall.SysProcAttr{Setsid: true}
	readEnd, input, err := os.Pipe()
	if err != nil {
		return nil, func() {}
	}
	defer readEnd.Close()
	cmd.Stdin = readEnd
	if err := cmd.Start(); err != nil {
		input.Close()
		return nil, func() {}
	}
	return input, func() {
		input.Close()
		_ = cmd.Wait() // the caller has reported whether the directory could be deleted
	}
}

// inheritedFile returns a descriptor that the parent process has opened for writing. Children do not inherit it, so the
// reader sees the end of the file when it is closed.
func inheritedFile(fd int, name string) (*os.File, error) {
	// A descriptor with FD_CLOEXEC was opened by this process, for example by Go's runtime.
	if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC != 0 {
		return nil, fmt.Errorf("file descriptor %d was not passed to this process", fd)
	}
	if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0); err != nil || flags&unix.O_ACCMODE == unix.O_RDONLY {
		return nil, fmt.Errorf("file descriptor %d is not open for writing", fd)
	}
	unix.CloseOnExec(fd)
	return os.NewFile(uintptr(fd), name), nil
}

// writable returns why this process cannot write to dir, or nil.
func writable(dir string) error { return unix.Access(dir, unix.W_OK) }

// deviceOf returns the ID of the file system that has path.
func deviceOf(path string) (id uint64, exists bool) {
	var status unix.Stat_t
	err := unix.Stat(path, &status)
	return uint64(status.Dev), err == nil
}
