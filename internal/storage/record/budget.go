package record

import (
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// DefaultDecompressionMemory is the memory that all operations on compressed batches share by default.
	DefaultDecompressionMemory = 64 << 20

	// leaseFreeBytes is the memory that an operation may use without the budget, if it gets an allowance. It is enough for a batch
	// that expands to 1 MiB, so ordinary producers do not wait for large batches. In a zstd frame that does not state its content size, each
	// compressed block counts as 128 KiB.
	leaseFreeBytes = 1<<20 + 256<<10
)

// decompression is the budget of the process.
var decompression = newBudget(DefaultDecompressionMemory)

func newBudget(size int64) *budget {
	b := new(budget)
	b.size.Store(size)
	return b
}

// SetDecompressionMemory changes the size of the budget of the process.
func SetDecompressionMemory(size int64) {
	decompression.mu.Lock()
	defer decompression.mu.Unlock()
	decompression.size.Store(size)
	decompression.grantLocked()
}

// DecompressionMemory reports how many bytes operations on large compressed batches have reserved in this process,
// the size of their budget, and how many operations wait for it. One operation at a time may exceed the budget.
func DecompressionMemory() (used, size int64, waiting int) { return decompression.state() }

// A budget limits the memory of concurrent operations that learn how much they need only while they run. To rule out
// deadlock, one lease at a time may overdraw the budget, and that lease never waits. The total is therefore at most the
// size of the budget, as much again for the allowances, and the needs of one operation.
//
// A lease must be held for computation only: its holder does no I/O and runs no code of library users.
type budget struct {
	size       atomic.Int64 // changes under mu
	allowances atomic.Int64 // the leases that have one

	mu struct {
		sync.Mutex
		used      int64  // by all leases except overdraft
		overdraft *lease // nil if no lease overdraws the budget
		waiting   []*waiter
	}
}

// A waiter is a request for more memory. It blocks on a mutex, because a channel or a sync.Cond cannot be shared
// between bubbles of testing/synctest, and the budget belongs to the process.
type waiter struct {
	lease   *lease
	bytes   int64
	granted sync.Mutex // unlocked when the request is granted
}

// A lease accounts for the memory of one operation. It is not safe for concurrent use. Without a budget it never waits.
type lease struct {
	budget  *budget
	bytes   int64 // reserved by the operation
	charged int64 // taken from the budget; changes under budget.mu
	free    int64 // its allowance: leaseFreeBytes or 0
}

// tryAllowance takes an allowance if there is one left. Otherwise any number of operations that have been preempted, or that wait for
// an encoder, could each hold their buffers.
func (b *budget) tryAllowance() bool {
	most := max(b.size.Load()/leaseFreeBytes, 1)
	if b.allowances.Add(1) > most {
		b.allowances.Add(-1)
		return false
	}
	return true
}

// taskMax returns the most that a decoder's window or an encoder may take. It is a quarter of the heap limit from which the size derives.
func (b *budget) taskMax() int {
	return int(min(8*b.size.Load(), windowMax))
}

// windowLimit returns the most earlier data that the operation may keep for back references.
func (l *lease) windowLimit() int {
	if l.budget == nil {
		return windowMax
	}
	return max(l.budget.taskMax(), zstdMediumWindow)
}

// HeldRecordsMax returns how much a caller should decompress at once. It should read a larger batch as a stream.
func HeldRecordsMax() int {
	return int(min(max(decompression.size.Load()/2, heldRecordMax), wholeBlockMax))
}

// reserve waits until the operation may use n more bytes.
func (l *lease) reserve(n int) {
	if l.budget == nil {
		return
	}
	if l.bytes == 0 && l.free == 0 && l.budget.tryAllowance() {
		l.free = leaseFreeBytes
	}
	l.bytes += int64(n)
	if more := l.bytes - l.free - l.charged; more > 0 {
		l.budget.take(l, more)
		if more > DefaultDecompressionMemory/2 {
			// One allocation of this size can overshoot the runtime's memory limit, if the previous one is still resident.
			debug.FreeOSMemory()
		}
	}
}

// unreserve returns n bytes that the operation no longer uses.
func (l *lease) unreserve(n int) {
	if l.budget == nil {
		return
	}
	l.bytes -= int64(n)
	if less := l.charged - max(l.bytes-l.free, 0); less > 0 {
		l.budget.give(l, less)
	}
}

// release returns all memory. The caller must have dropped its references to it.
func (l *lease) release() {
	if l.charged > 0 {
		l.budget.give(l, l.charged)
	}
	if l.free > 0 {
		l.budget.allowances.Add(-1)
	}
	l.bytes = 0
	l.free = 0
}

func (b *budget) take(l *lease, n int64) {
	w := &waiter{lease: l, bytes: n}
	w.granted.Lock()
	b.enqueue(w)
	w.granted.Lock()
}

func (b *budget) enqueue(w *waiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.waiting = append(b.mu.waiting, w)
	b.grantLocked()
}

func (b *budget) give(l *lease, n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l.charged -= n
	if b.mu.overdraft != l {
		b.mu.used -= n
	} else if l.charged == 0 {
		b.mu.overdraft = nil
	}
	b.grantLocked()
}

// grantLocked grants every request that fits. The overdraft goes to the oldest request that does not fit, so that
// large requests do not starve.
func (b *budget) grantLocked() {
	for i := 0; i < len(b.mu.waiting); {
		w := b.mu.waiting[i]
		switch {
		case b.mu.overdraft == w.lease:
		case b.mu.used+w.bytes <= b.size.Load():
			b.mu.used += w.bytes
		case b.mu.overdraft == nil:
			b.mu.overdraft = w.lease
			b.mu.used -= w.lease.charged
		default:
			i++
			continue
		}
		w.lease.charged += w.bytes
		b.mu.waiting = slices.Delete(b.mu.waiting, i, i+1)
		w.granted.Unlock()
	}
}

func (b *budget) state() (used, size int64, waiting int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	used = b.mu.used
	if l := b.mu.overdraft; l != nil {
		used += l.charged
	}
	return used, b.size.Load(), len(b.mu.waiting)
}
