package budget

import (
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A heapLimit is the current heap limit of a node, and the components that follow it.
type heapLimit struct {
	read  func() int64
	bytes atomic.Int64 // 0: no limit; changes under mu

	// mu is held while a follower runs, so that none ends up with the sizes of an earlier limit.
	mu        sync.Mutex
	followers []func()
}

// Heap returns the current heap limit, or 0 if there is none.
func (p *Pools) Heap() int64 { return p.heap.bytes.Load() }

// Follow calls resize now, and after each change of the heap limit. resize must not call Follow or Refresh.
func (p *Pools) Follow(resize func()) {
	p.heap.mu.Lock()
	defer p.heap.mu.Unlock()
	p.heap.followers = append(p.heap.followers, resize)
	resize()
}

// Refresh reads the heap limit again, and resizes all that follows it. Work that is running keeps its memory.
func (p *Pools) Refresh() {
	p.heap.mu.Lock()
	defer p.heap.mu.Unlock()
	now := p.heap.read()
	before := p.heap.bytes.Swap(now)
	if now == before {
		return
	}
	p.logger.Info("the memory limit has changed", "heap limit", describeHeap(now), "before", describeHeap(before))
	for _, resize := range p.heap.followers {
		resize()
	}
}

func describeHeap(heap int64) string {
	if heap == 0 {
		return "none"
	}
	return human.Bytes(heap)
}
