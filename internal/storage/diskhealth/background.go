package diskhealth

import (
	"sync"
	"time"
)

// hungFactor times the timeout is how long an operation may take even if no client is known to wait for it.
const hungFactor = 20

// Awaited reports whether clients are waiting for something that an operation on path can block. They are not blocked if
// progress differs from that of the previous call. It must not wait for a disk.
type Awaited func(path string) (progress int64, waiting bool)

// backgroundCalls holds the running operations for which clients usually do not wait, such as syncs and removals. They
// are rare or slow enough to be recorded individually.
type backgroundCalls struct {
	mu    sync.Mutex
	calls []backgroundCall
	free  []int // unused indexes of calls
}

type backgroundCall struct {
	path     string        // "" if the entry is unused
	age      time.Duration // at the next check
	blocking time.Duration // how long clients will have waited without progress at the next check
	progress int64
	stalled  bool
}

func (b *backgroundCalls) add(path string) (index int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.free) == 0 {
		b.free = append(b.free, len(b.calls))
		b.calls = append(b.calls, backgroundCall{})
	}
	last := len(b.free) - 1
	index, b.free = b.free[last], b.free[:last]
	b.calls[index].path = path
	return index
}

func (b *backgroundCalls) remove(index int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.calls[index] = backgroundCall{}
	b.free = append(b.free, index)
}

func (b *backgroundCalls) running() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.free) < len(b.calls)
}

// check advances time by one Interval. It returns the path of an operation that has exceeded the timeout, if there is
// one, and whether any operation counts as a stall.
func (b *backgroundCalls) check(timeout time.Duration, awaited Awaited) (slow string, stalled bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.calls {
		c := &b.calls[i]
		if c.path == "" {
			continue
		}
		progress, waiting := awaited(c.path)
		if !waiting || progress != c.progress {
			c.blocking, c.progress = 0, progress
		}
		// A stall lasts until the operation returns, although the clients move to other brokers.
		c.stalled = c.stalled || exceeds(c.blocking, timeout) || exceeds(c.age/hungFactor, timeout)
		stalled = stalled || c.stalled
		if exceeds(c.age, timeout) {
			slow = c.path
		}
		c.age += Interval
		c.blocking += Interval
	}
	return slow, stalled
}
