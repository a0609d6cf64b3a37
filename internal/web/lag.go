package web

import (
	"context"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/web/lag"
)

// leaderTimeout is how long a scrape waits for the end offsets from other brokers.
const leaderTimeout = 500 * time.Millisecond

// groupIDMax limits the length in bytes of a group ID that gets series. Truncating an ID or replacing its invalid bytes
// could give two groups the same series.
const groupIDMax = 255

// lacksSeries reports whether a group's ID cannot be a label value.
func lacksSeries(group string) bool { return len(group) > groupIDMax || !utf8.ValidString(group) }

// A lagReader lets concurrent scrapes share a snapshot. It does nothing between scrapes.
type lagReader struct {
	collector lag.Collector

	mu      sync.Mutex
	pending *pendingSnapshot // nil unless a snapshot is being taken
}

type pendingSnapshot struct {
	done     chan struct{}
	snapshot *lag.Snapshot // set before done is closed
}

// read takes a snapshot, or waits for the one that another scrape is taking.
func (r *lagReader) read() *lag.Snapshot {
	r.mu.Lock()
	p, running := r.pending, r.pending != nil
	if !running {
		p = &pendingSnapshot{done: make(chan struct{})}
		r.pending = p
	}
	r.mu.Unlock()
	if running {
		<-p.done
		return p.snapshot
	}
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.pending = nil
		close(p.done)
	}()
	p.snapshot = r.collector.Collect(context.Background())
	return p.snapshot
}
