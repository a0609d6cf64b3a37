package memlimit

import (
	"context"
	"sync"
)

// A Budget limits the total bytes that concurrent tasks use. Each task acquires all of its bytes at once. When too few
// are free, tasks wait in order of arrival. The zero value has no limit.
type Budget struct {
	// Invariant: if a task is waiting, used > 0 and the first waiter does not fit. used exceeds a nonzero size only
	// while one larger task runs alone, or after SetSize has lowered the size.
	mu struct {
		sync.Mutex
		size    int64 // 0: no limit
		used    int64
		waiters []budgetWaiter // in order of arrival
	}
}

type budgetWaiter struct {
	n     int64
	ready chan struct{} // closed after the bytes have been counted as used
}

// NewBudget returns a Budget of size bytes.
func NewBudget(size int64) *Budget {
	b := new(Budget)
	b.SetSize(size)
	return b
}

// SetSize changes the size; 0 means no limit. Tasks keep what they have acquired.
func (b *Budget) SetSize(size int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.size = size
	b.grantLocked()
}

func (b *Budget) fitsLocked(n int64) bool { return b.mu.size == 0 || b.mu.used+n <= b.mu.size }

// Acquire waits until n bytes are free and takes them. A task that needs more than the whole budget runs alone.
func (b *Budget) Acquire(ctx context.Context, n int64) error {
	b.mu.Lock()
	if len(b.mu.waiters) == 0 && (b.mu.used == 0 || b.fitsLocked(n)) {
		b.mu.used += n
		b.mu.Unlock()
		return nil
	}
	w := budgetWaiter{n, make(chan struct{})}
	b.mu.waiters = append(b.mu.waiters, w)
	b.mu.Unlock()
	select {
	case <-w.ready:
		return nil
	case <-ctx.Done():
		b.abandon(w)
		return ctx.Err()
	}
}

// TryAcquire takes n bytes if they are free and no task is waiting, and reports whether it did.
func (b *Budget) TryAcquire(n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.mu.waiters) > 0 || !b.fitsLocked(n) {
		return false
	}
	b.mu.used += n
	return true
}

// Contended reports whether a task is waiting.
func (b *Budget) Contended() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.mu.waiters) > 0
}

func (b *Budget) abandon(w budgetWaiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.mu.waiters {
		if b.mu.waiters[i].ready == w.ready {
			b.mu.waiters = append(b.mu.waiters[:i], b.mu.waiters[i+1:]...)
			b.grantLocked()
			return
		}
	}
	b.mu.used -= w.n // granted in the meantime
	b.grantLocked()
}

// Release returns the n bytes of one earlier Acquire or TryAcquire.
func (b *Budget) Release(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.used -= n
	b.grantLocked()
}

func (b *Budget) grantLocked() {
	for len(b.mu.waiters) > 0 && (b.mu.used == 0 || b.fitsLocked(b.mu.waiters[0].n)) {
		b.mu.used += b.mu.waiters[0].n
		close(b.mu.waiters[0].ready)
		b.mu.waiters = b.mu.waiters[1:]
	}
}

// Size returns the total size of the budget in bytes.
func (b *Budget) Size() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.size
}

// InUse returns the number of acquired bytes.
func (b *Budget) InUse() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.used
}
