// Package bubble starts the testing/synctest bubbles of gregor's tests, and works around a race detector bug.
//
// In Go 1.26, all timers of a bubble share one race detector context. A goroutine that receives from a timer that is
// already due runs that timer itself, so two processors can use the context at once. The detector then crashes with
// "ThreadSanitizer: CHECK failed" or a segmentation fault (Go issue 78156). With one processor, only one timer runs at
// a time. The detector still finds races, because it checks happens-before order, not simultaneous execution.
package bubble

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/testkit/race"
)

// Test is synctest.Test with the assertions of package invariant. With the race detector, it sets GOMAXPROCS to 1 until
// the last bubble has ended.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	invariant.Enable()
	Measure(t, f)
}

// Measure is like Test, but does not switch on the assertions, whose cost would distort a measurement.
func Measure(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if race.Enabled {
		running.enter()
		defer running.leave()
	}
	synctest.Test(t, f)
}

// running is global, because GOMAXPROCS is.
var running bubbles

// bubbles counts the bubbles of parallel tests.
type bubbles struct {
	mu struct {
		sync.Mutex
		count      int
		processors int // GOMAXPROCS before the first bubble started
	}
}

func (b *bubbles) enter() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.count++
	if b.mu.count == 1 {
		b.mu.processors = runtime.GOMAXPROCS(1)
	}
}

func (b *bubbles) leave() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.count--
	if b.mu.count == 0 {
		runtime.GOMAXPROCS(b.mu.processors)
	}
}
