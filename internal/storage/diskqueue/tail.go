package diskqueue

import (
	"sync/atomic"
	"time"
)

const (
	tailPeriod = 5 * time.Second
	// tailMargin covers the bytes between an index entry and the batch that a fetch looks for.
	tailMargin = 64 << 10
)

// A tail is the part of a file that was appended in the last one or two periods. In-sync followers and most consumers
// read there. It is assumed to be in the page cache, even on systems that cannot confirm that. A race between the fields
// can only put a read into the wrong lane.
type tail struct {
	periodEnd         atomic.Int64 // 0 before the first write
	current, previous atomic.Int64 // the position of the first write in each period
}

func (t *tail) record(position int64, now time.Duration) {
	if int64(now) < t.periodEnd.Load() {
		return
	}
	previous := t.current.Swap(position)
	if t.expired(now) {
		previous = position
	}
	t.previous.Store(min(previous, position))
	t.periodEnd.Store(int64(now + tailPeriod))
}

func (t *tail) expired(now time.Duration) bool {
	end := time.Duration(t.periodEnd.Load())
	return end == 0 || now >= end+tailPeriod
}

func (t *tail) contains(position int64, now time.Duration) bool {
	return !t.expired(now) && position >= t.previous.Load()-tailMargin
}
