package tier

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

func TestLaneLimitsConcurrency(t *testing.T) {
	run(t, func(w *world) {
		var done atomic.Int32
		l := newLane(backoff.Fixed(time.Hour), func(*partition) error {
			time.Sleep(time.Second)
			done.Add(1)
			return nil
		})
		defer l.close()
		l.setLimit(3)
		for range 100 {
			l.wake(new(partition))
		}
		pass(10*time.Second + time.Millisecond)
		w.want("jobs after 10 s", done.Load(), 30)
		l.setLimit(70)
		pass(time.Second)
		w.want("jobs after raising the limit", done.Load(), 100)
		running, _ := l.load()
		w.want("idle goroutines", running, 0)
	})
}
