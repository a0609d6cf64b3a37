// Package memlimit determines how much memory this process may use, and configures the garbage collector accordingly.
// A Budget shares a part of that memory among concurrent tasks.
package memlimit

import (
	"os"
	"runtime/debug"
)

// heapPercent of the control group's limit is given to the Go runtime. The rest is for the binary and for the
// kernel memory that is charged to the process, such as socket buffers.
const heapPercent = 80

// restMin is what that rest needs, however small the group is.
const restMin = 20 << 20

// Apply sets the soft memory limit of the Go runtime to at most 80 % of the control group's limit, if there is one. The
// garbage collector then runs more often near the limit, so that the kernel does not kill the process. GOMEMLIMIT in the
// environment takes precedence. Apply is meant for a process that runs a broker and nothing else.
//
// GOGC is left at Go's default, because the hot paths allocate so little that a higher value saves no CPU
// (docs/decisions/0049).
func Apply() {
	offHeap.Lock()
	defer offHeap.Unlock()
	offHeap.applied = true
	if limit := cgroupHeap(); limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit - offHeap.deducted)
	}
}

// Heap returns how many bytes the Go runtime may use: the smaller of its soft memory limit and its part of the control
// group's limit. It returns 0 if there is neither.
func Heap() int64 {
	group := cgroupHeap()
	offHeap.Lock()
	defer offHeap.Unlock()
	return lower(runtimeLimitLocked(), group)
}

func cgroupHeap() int64 { return heapWithin(cgroupLimit(os.DirFS("/"))) }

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
