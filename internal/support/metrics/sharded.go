package metrics

import (
	"runtime"
	"sync"
	"sync/atomic"
)

const (
	shardsMax     = 64
	cacheLineSize = 64
)

// Shards holds copies of a set of atomic counters, so that writers with different keys rarely share a cache line. Readers
// sum the copies. A copy is allocated on first use and never freed. The zero value is ready, and safe for concurrent use.
type Shards[T any] struct {
	table atomic.Pointer[[shardsMax]atomic.Pointer[padded[T]]]
}

type padded[T any] struct {
	value T
	_     [cacheLineSize]byte
}

// Of returns the copy for a key. Other keys may have the same copy.
func (s *Shards[T]) Of(key uint32) *T {
	return &loadOrNew(&loadOrNew(&s.table)[key%shardsMax]).value
}

// All yields the copies that have been used.
func (s *Shards[T]) All(yield func(*T) bool) {
	table := s.table.Load()
	for i := 0; table != nil && i < len(table); i++ {
		if shard := table[i].Load(); shard != nil && !yield(&shard.value) {
			return
		}
	}
}

func loadOrNew[T any](p *atomic.Pointer[T]) *T {
	if p.Load() == nil {
		p.CompareAndSwap(nil, new(T))
	}
	return p.Load()
}

// Sharded is Shards for writers that have no key. It is for counters of the whole node, because its size grows with GOMAXPROCS.
type Sharded[T any] struct {
	Shards[T]
	assigned sync.Pool // of *T; a Pool keeps one item for each processor
	next     atomic.Uint32
}

// Local returns the copy of the processor that runs the caller. Other goroutines may use it at the same time.
func (s *Sharded[T]) Local() *T {
	shard, ok := s.assigned.Get().(*T)
	if !ok {
		shard = s.Of(s.next.Add(1) % uint32(2*runtime.GOMAXPROCS(0)))
	}
	s.assigned.Put(shard)
	return shard
}

// A Gauge counts operations in progress. The zero value is ready, and safe for concurrent use.
type Gauge struct{ shards Sharded[GaugeShard] }

// A GaugeShard is the part of a Gauge that counts an operation.
type GaugeShard struct{ count atomic.Int64 }

// Enter counts an operation until the caller calls Leave on the result.
func (g *Gauge) Enter() *GaugeShard {
	shard := g.shards.Local()
	shard.count.Add(1)
	return shard
}

// Leave ends an operation.
func (s *GaugeShard) Leave() { s.count.Add(-1) }

// Load returns the number of operations. It includes all that are in progress during the whole call.
func (g *Gauge) Load() (count int64) {
	for shard := range g.shards.All {
		count += shard.count.Load()
	}
	return count
}
