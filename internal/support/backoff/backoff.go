// Package backoff provides the delays between the attempts of a retry loop.
//
// Delays are deterministic and use ordinary timers, so they follow the virtual clock of testing/synctest. Use this
// package only where no event signals that another attempt can succeed; where one does, wait for the event.
package backoff

import (
	"context"
	"time"
)

// A Backoff is the sequence of delays of one retry loop. It is not safe for concurrent use.
type Backoff struct {
	first, limit time.Duration
	next         time.Duration
}

// Fixed returns a Backoff whose delay is always d.
func Fixed(d time.Duration) Backoff { return Exponential(d, d) }

// Exponential returns a Backoff whose delay starts at first and doubles until it reaches limit. No delay exceeds limit.
func Exponential(first, limit time.Duration) Backoff {
	first = min(first, limit)
	return Backoff{first: first, limit: limit, next: first}
}

// Next returns the next delay and advances the sequence. It is for callers that schedule the retry themselves.
func (b *Backoff) Next() time.Duration {
	d := b.next
	b.next += min(d, b.limit-d) // doubles without overflow
	return d
}

// Reset restarts the sequence. Call it after an attempt has succeeded.
func (b *Backoff) Reset() { b.next = b.first }

// Wait sleeps for the next delay. It returns ctx.Err() if ctx is done before the delay has passed.
func (b *Backoff) Wait(ctx context.Context) error { return Sleep(ctx, b.Next()) }

// Retry calls attempt until it returns true, and waits for the next delay of b after every other call. It makes the
// first attempt immediately, even if ctx is already done. It returns ctx.Err() if ctx is done before an attempt succeeds.
func Retry(ctx context.Context, b Backoff, attempt func() (done bool)) error {
	for !attempt() {
		if err := b.Wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Sleep waits until d has passed or ctx is done, and returns ctx.Err().
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}
