package probe

import (
	"slices"
	"sync"
	"time"
)

// Gaps measures the longest time between two events of one partition, such as acknowledgments. Its methods may be called
// concurrently.
type Gaps struct {
	mu      sync.Mutex
	last    []time.Time     // by partition
	longest []time.Duration // by partition
}

// NewGaps returns the Gaps of a topic with the given number of partitions.
func NewGaps(partitions int32) *Gaps {
	return &Gaps{last: make([]time.Time, partitions), longest: make([]time.Duration, partitions)}
}

// Mark records an event of a partition.
func (g *Gaps) Mark(partition int32, at time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if last := g.last[partition]; !last.IsZero() {
		g.longest[partition] = max(g.longest[partition], at.Sub(last))
	}
	g.last[partition] = at
}

// AllAfter reports whether every partition has had an event after t.
func (g *Gaps) AllAfter(t time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, last := range g.last {
		if !last.After(t) {
			return false
		}
	}
	return true
}

// Take returns the longest gap that has ended since the previous call. A gap that is still open counts when it ends.
func (g *Gaps) Take() time.Duration { return slices.Max(g.TakeEach()) }

// TakeEach is like Take, but returns the longest gap of each partition.
func (g *Gaps) TakeEach() []time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	longest := g.longest
	g.longest = make([]time.Duration, len(longest))
	return longest
}
