package memlimit

import (
	"cmp"
	"math"
	"runtime/debug"
	"sync"
)

// process holds what belongs to the whole process: its limits, and the memory that the Go runtime does not know.
var process struct {
	sync.Mutex
	applied      bool    // Apply was called, so this package may change the runtime's limit
	followsGroup bool    // and GOMEMLIMIT is not set
	group        int64   // the runtime's limit that was last taken from the control group, or 0
	heap         int64   // the last result of Heap
	mounts       []mount // nil until the first read

	offHeap  int64
	deducted int64 // from the runtime's limit
}

// AddOffHeap records that memory outside the Go heap was allocated, or freed if bytes is negative. After Apply it lowers
// the runtime's soft memory limit accordingly, by at most half, because the runtime would otherwise fill the whole
// limit with garbage. The result of Heap does not change.
func AddOffHeap(bytes int64) {
	process.Lock()
	defer process.Unlock()
	process.offHeap += bytes
	if process.applied {
		setRuntimeLimitLocked(runtimeLimitLocked())
	}
}

// setRuntimeLimitLocked sets the runtime's soft memory limit, less the memory outside the heap. 0 removes it.
func setRuntimeLimitLocked(limit int64) {
	process.deducted = min(process.offHeap, limit/2)
	debug.SetMemoryLimit(cmp.Or(limit-process.deducted, math.MaxInt64))
}

// runtimeLimitLocked returns the runtime's soft memory limit before the deduction, or 0 if there is none.
func runtimeLimitLocked() int64 {
	limit := debug.SetMemoryLimit(-1) // a negative value only reads the limit
	if limit == math.MaxInt64 {
		return 0
	}
	return limit + process.deducted
}
