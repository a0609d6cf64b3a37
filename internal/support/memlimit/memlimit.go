// Package memlimit determines how much memory this process may use, and configures the garbage collector accordingly.
// A Budget shares a part of that memory among concurrent tasks.
package memlimit

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"
)

// heapPercent of the control group's limit is given to the Go runtime. The rest is for the binary and for the
// kernel memory that is charged to the process, such as socket buffers.
const heapPercent = 80

// restMin is what that rest needs, however small the group is.
const restMin = 20 << 20

// Apply sets the soft memory limit of the Go runtime to at most 80 % of the control group's limit, if there is one. The
// garbage collector then runs more often near the limit, so that the kernel does not kill the process. GOMEMLIMIT in the
// environment takes precedence. Apply is meant for a process that runs a broker and nothing else.
func Apply() {
	process.Lock()
	process.applied = true
	process.followsGroup = os.Getenv("GOMEMLIMIT") == ""
	process.Unlock()
	Heap()
}

// Heap returns how many bytes the Go runtime may use: the smaller of its soft memory limit and its part of the control
// group's limit. It returns 0 if there is neither.
//
// Each call reads the control group's limit, which can change while the process runs. After Apply, it also moves the
// runtime's soft memory limit.
func Heap() int64 { return heapIn(os.DirFS("/")) }

func heapIn(root fs.FS) int64 {
	process.Lock()
	defer process.Unlock()
	files := &checkedFS{FS: root}
	mounts := process.mounts
	if mounts == nil { // only once, because a host can have thousands
		mounts = mountsOf(files, "memory")
	}
	group := heapWithin(cgroupLimit(files, mounts))
	if files.failed { // a file that could not be read must not pass for a limit that was removed
		return process.heap
	}
	process.mounts = mounts
	if process.followsGroup && group != process.group {
		process.group = group
		setRuntimeLimitLocked(group)
	}
	process.heap = lower(runtimeLimitLocked(), group)
	return process.heap
}

// A checkedFS records whether a file could not be opened for lack of descriptors or memory.
type checkedFS struct {
	fs.FS
	failed bool
}

func (c *checkedFS) Open(name string) (fs.File, error) {
	f, err := c.FS.Open(name)
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM) {
		c.failed = true
	}
	return f, err
}

// Machine returns what the heap limit would be if the machine's memory were the limit. It returns 0 on systems other than
// Linux.
func Machine() int64 { return heapWithin(machineMemory(os.DirFS("/"))) }

func machineMemory(root fs.FS) int64 {
	_, rest, _ := strings.Cut(read(root, "/proc/meminfo"), "MemTotal:")
	kibibytes, _, _ := strings.Cut(rest, "kB")
	return parseLimit(kibibytes) << 10
}

// heapWithin returns the heap limit for a control group's limit. A tiny group gets half, because no split would be enough there.
func heapWithin(group int64) int64 {
	return min(group/100*heapPercent, max(group-restMin, group/2))
}

// lower returns the lower of two limits, where 0 means no limit.
func lower(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
