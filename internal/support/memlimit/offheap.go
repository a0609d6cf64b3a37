package memlimit

import (
	"math"
	"runtime/debug"
	"sync"
)

// offHeap accounts for the memory of the process that the Go runtime does not know.
var offHeap struct {
	sync.Mutex
	applied  bool // Apply was called, so this package may change the runtime's limit
	bytes    int64
	deducted int64 // from the runtime's limit
}

// AddOffHeap records that memory outside the Go heap was allocated, or freed if bytes is negative. After Apply it lowers
// the runtime's soft memory limit accordingly, by at most half, because the runtime would otherwise fill the whole
// limit with garbage. The result of Heap does not change.
func AddOffHeap(bytes int64) {
	offHeap.Lock()
	defer offHeap.Unlock()
	offHeap.bytes += bytes
	if !offHeap.applied {
		return
	}
	if limit := runtimeLimitLocked(); limit > 0 {
		offHeap.deducted = min(offHeap.bytes, limit/2)
		debug.SetMemoryLimit(limit - offHeap.deducted)
	}
}

// runtimeLimitLocked returns the runtime's soft memory limit before the deduction, or 0 if there is none.
func runtimeLimitLocked() int64 {
	limit := debug.SetMemoryLimit(-1) // a negative value only reads the limit
	if limit == math.MaxInt64 {
		return 0
	}
	return limit + offHeap.deducted
}
