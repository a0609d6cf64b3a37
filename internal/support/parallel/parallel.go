package parallel

import (
	"context"
	"sync"
	"sync/atomic"
)

// Limits on the number of additional goroutines.
const (
	PerCall = 32 // for one call of Each
	PerPool = 64 // for all concurrent calls on one Pool
)

// The limits of a wide Pool, whose items wait for replication and use no thread meanwhile.
const (
	widePerCall = 1024
	widePerPool = 4096
)

// A Pool limits the goroutines that its callers start. It has no goroutines while it is not in use.
type Pool struct {
	perCall int
	running chan struct{} // holds one token for each goroutine
}

// NewPool returns an idle Pool.
func NewPool() *Pool { return &Pool{PerCall, make(chan struct{}, PerPool)} }

// NewPoolOf returns an idle Pool for one caller, which works on at most n items at a time.
func NewPoolOf(n int) *Pool { return &Pool{n - 1, make(chan struct{}, n-1)} }

// NewWidePool returns an idle Pool for items that a coordinator commits together. Another broker sends hundreds of them in
// one request, and each round of items takes a round trip to the followers.
func NewWidePool() *Pool { return &Pool{widePerCall, make(chan struct{}, widePerPool)} }

// Each calls do with each index from 0 to n-1 and returns when all calls have returned. Indexes are handed out in ascending
// order. The calling goroutine takes part in the work, so Each never waits for the Pool to have room.
func (p *Pool) Each(n int, do func(i int)) {
	var next atomic.Int64
	work := func() {
		for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
			do(int(i))
		}
	}
	var started sync.WaitGroup
	defer started.Wait()
	for range min(n-1, p.perCall) {
		select {
		case p.running <- struct{}{}:
			started.Go(func() {
				defer func() { <-p.running }()
				work()
			})
		default:
		}
	}
	work()
}

// EachUntilError is like Each, but stops at the first error, which it returns. That error also ends the context of the calls
// that are running.
func (p *Pool) EachUntilError(ctx context.Context, n int, do func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p.Each(n, func(i int) {
		if ctx.Err() != nil {
			return
		}
		if err := do(ctx, i); err != nil {
			cancel(err)
		}
	})
	return context.Cause(ctx)
}
