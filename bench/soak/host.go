//go:build linux

package main

import (
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

// A host is a thread that starts the processes of a node and opens the connections to it. Both inherit the thread's
// network namespace. The thread lives as long as the program, and the kernel kills its processes when it ends.
type host struct {
	ip    netip.Addr
	calls chan func()
}

func newHost() *host {
	h := &host{ip: netip.AddrFrom4([4]byte{127, 0, 0, 1}), calls: make(chan func())}
	go func() {
		runtime.LockOSThread()
		for call := range h.calls {
			call()
		}
	}()
	return h
}

// do calls f on the host's thread.
func (h *host) do(f func() error) error {
	result := make(chan error)
	h.calls <- func() { result <- f() }
	return <-result
}

// start starts a process that writes to output.
func (h *host) start(output *os.File, command ...string) (*exec.Cmd, error) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = output, output, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := h.do(cmd.Start); err != nil {
		return nil, err
	}
	return cmd, nil
}
