// Package throttle limits I/O to a number of bytes per second, like Kafka's Throttler.
package throttle

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// A Throttler limits the combined rate of all its users, in bytes per second. A rate of 0 or less means no limit, and
// so does the largest float64, which is Kafka's default for the cleaner. The zero value has no limit. All methods are
// safe for concurrent use.
//
// A caller is charged for its bytes and then waits until the rate has paid for them, in first-come, first-served order.
// Idle time earns no credit, so there are no bursts.
type Throttler struct {
	// owing is whether paid < used at the last charge. It lets the fetches of followers skip mu while nothing is throttled.
	owing atomic.Bool

	mu struct {
		sync.Mutex
		rate    float64
		used    float64       // total bytes charged
		paid    float64       // total bytes that the rate has allowed. Invariant: paid <= used
		at      time.Time     // when paid was last updated
		changed chan struct{} // closed when the rate changes; nil if there are no waiters
	}
}

// New returns a Throttler.
func New(bytesPerSecond float64) *Throttler {
	t := &Throttler{}
	t.SetRate(bytesPerSecond)
	return t
}

// SetRate changes the limit. It also applies to callers that are already waiting.
func (t *Throttler) SetRate(bytesPerSecond float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.settleLocked()
	t.mu.rate = bytesPerSecond
	if t.mu.changed != nil {
		close(t.mu.changed)
		t.mu.changed = nil
	}
}

// Use charges bytes and blocks until the rate allows them, or returns ctx's error when ctx is done. The bytes stay
// charged in either case. A nil Throttler has no limit.
func (t *Throttler) Use(ctx context.Context, bytes int) error {
	if t == nil {
		return ctx.Err()
	}
	for goal := t.charge(bytes); ; {
		wait, changed := t.until(goal)
		if wait <= 0 {
			return ctx.Err()
		}
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// Charge charges bytes without blocking. The caller should defer further throttled work while Debt is positive.
func (t *Throttler) Charge(bytes int) {
	if bytes != 0 {
		t.charge(bytes)
	}
}

// Debt returns the time until all charged bytes are paid for.
func (t *Throttler) Debt() time.Duration {
	if !t.owing.Load() {
		return 0
	}
	wait, _ := t.until(t.charge(0))
	return wait
}

// charge adds bytes to the total and returns the value that paid must reach to cover them.
func (t *Throttler) charge(bytes int) (goal float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.settleLocked()
	t.mu.used += float64(bytes)
	t.owing.Store(t.mu.paid < t.mu.used)
	return t.mu.used
}

// until returns the time until paid reaches goal, capped at one hour, and a channel that is closed when the rate
// changes.
func (t *Throttler) until(goal float64) (time.Duration, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.settleLocked()
	if t.mu.paid >= goal {
		return 0, nil
	}
	if t.mu.changed == nil {
		t.mu.changed = make(chan struct{})
	}
	wait := (goal - t.mu.paid) / t.mu.rate * float64(time.Second)
	return time.Duration(min(wait, float64(time.Hour))), t.mu.changed
}

// settleLocked advances paid by the bytes that the rate has allowed since the last call.
func (t *Throttler) settleLocked() {
	now := time.Now()
	if t.mu.rate > 0 && t.mu.rate < math.MaxFloat64 {
		t.mu.paid = min(t.mu.used, t.mu.paid+t.mu.rate*now.Sub(t.mu.at).Seconds())
	} else {
		t.mu.paid = t.mu.used
	}
	t.mu.at = now
}
