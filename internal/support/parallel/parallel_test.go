package parallel

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// Each call gets at most PerCall goroutines and all calls together PerPool. A call that gets none still makes progress.
func TestLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const items = 100
		pool, release := NewPool(), make(chan struct{})
		var calls sync.WaitGroup
		var started atomic.Int64
		var done [items]atomic.Int64
		for _, want := range []int64{PerCall + 1, PerPool + 2, PerPool + 3} {
			calls.Go(func() {
				pool.Each(items, func(i int) {
					started.Add(1)
					<-release
					done[i].Add(1)
				})
			})
			synctest.Wait()
			if started.Load() != want {
				t.Errorf("got %d concurrent items, want %d", started.Load(), want)
			}
		}
		close(release)
		calls.Wait()
		for i := range done {
			if got := done[i].Load(); got != 3 {
				t.Errorf("item %d was processed %d times, want once for each of 3 calls", i, got)
			}
		}
		if len(pool.running) != 0 {
			t.Errorf("%d goroutines were not returned to the pool", len(pool.running))
		}
	})
}
