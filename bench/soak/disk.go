//go:build linux

package main

import (
	"context"
	"fmt"
	"log"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A disk delays the writes and syncs of a host's processes. A seccomp filter suspends the calling thread and notifies
// this program, which lets the call continue later. Other system calls are not affected. See seccomp_unotify(2).
type disk struct {
	slow          atomic.Bool
	writes, syncs atomic.Int64 // the delayed calls
}

// The system calls that a disk delays. The call write is missing because it also serves sockets.
var (
	writeCalls = []int32{unix.SYS_PWRITE64, unix.SYS_PWRITEV, unix.SYS_PWRITEV2, unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE}
	syncCalls  = []int32{unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNCFS}
)

// notification is the kernel's struct seccomp_notif.
type notification struct {
	id   uint64
	_    [2]uint32
	call int32
	_    [60]byte
}

// decision is the kernel's struct seccomp_notif_resp.
type decision struct {
	id    uint64
	_     [12]byte
	flags uint32
}

// attach applies the disk to the processes that the host starts from now on.
func (d *disk) attach(h *host) error {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // loads the number of the call
	for _, call := range slices.Concat(writeCalls, syncCalls) {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: uint32(call), Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW})
	return h.do(func() error {
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return fmt.Errorf("setting no_new_privs: %w", err)
		}
		const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
		program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
		listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
		if errno != 0 {
			return fmt.Errorf("installing a seccomp filter, which needs Linux 5.19: %w", errno)
		}
		go d.serve(listener)
		return nil
	})
}

// serve handles notifications as long as the program runs.
func (d *disk) serve(listener uintptr) {
	for {
		var n notification
		switch _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&n))); errno {
		case 0:
			go d.delay(listener, n)
		case unix.EINTR, unix.ENOENT: // a signal has interrupted this thread or the caller
		default:
			log.Printf("receiving a seccomp notification: %v", errno)
			return
		}
	}
}

func (d *disk) delay(listener uintptr, n notification) {
	if d.slow.Load() {
		time.Sleep(*diskDelay)
		if slices.Contains(syncCalls, n.call) {
			d.syncs.Add(1)
		} else {
			d.writes.Add(1)
		}
	}
	proceed := decision{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	for errno := unix.EINTR; errno == unix.EINTR; { // any other error means that the caller has been killed
		_, _, errno = unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&proceed)))
	}
}

// slowDisks delays each write and sync of every node.
func slowDisks(ctx context.Context, c *cluster, l *load) (string, error) {
	for _, n := range c.nodes {
		n.disk.slow.Store(true)
	}
	<-ctx.Done()
	var writes, syncs []int64
	for _, n := range c.nodes {
		n.disk.slow.Store(false)
		writes, syncs = append(writes, n.disk.writes.Load()), append(syncs, n.disk.syncs.Load())
	}
	observed := fmt.Sprintf("the three nodes had %v writes and %v syncs delayed by %v", writes, syncs, *diskDelay)
	if median := l.medianLatency(); slices.Contains(writes, 0) || slices.Contains(syncs, 0) || median < *diskDelay {
		return "", fmt.Errorf("%s, and the median produce latency was %v", observed, median)
	}
	return observed, nil
}
