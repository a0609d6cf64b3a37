package metrics

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestShardsAreAllocatedOnUseAndLimited(t *testing.T) {
	var s Shards[atomic.Int64]
	for key := range 3 * shardsMax {
		if got, want := len(slices.Collect(s.All)), min(key, shardsMax); got != want {
			t.Fatalf("got %d shards for %d keys, want %d", got, key, want)
		}
		s.Of(uint32(key)).Add(1)
	}
	for shard := range s.All {
		if got := shard.Load(); got != 3 {
			t.Errorf("got %d in a shard, want 3", got)
		}
	}
}

func TestGaugeIsExactAcrossGarbageCollections(t *testing.T) {
	var g Gauge
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			for range 4 {
				g.Enter()
				shard := g.Enter()
				runtime.GC()
				shard.Leave()
			}
		})
	}
	all.Wait()
	if got := g.Load(); got != 64 {
		t.Errorf("got %d, want 64", got)
	}
}

func BenchmarkConcurrentHistogram(b *testing.B) {
	f := func(name string, histogram func() *Histogram) {
		b.Run(name, func(b *testing.B) {
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					histogram().Observe(time.Millisecond)
				}
			})
		})
	}
	one := new(Histogram)
	f("shared", func() *Histogram { return one })
	f("sharded", new(Sharded[Histogram]).Local)
}
