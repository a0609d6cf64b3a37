package replica

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/alarm"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// Quick steps cause no check at a low rate, and one in each interval at a high rate. A step that hangs is found at both.
func TestWatchdogWakeups(t *testing.T) {
	for gap, want := range map[time.Duration]int{5 * time.Millisecond: 0, 70 * time.Microsecond: 6} {
		bubble.Test(t, func(t *testing.T) {
			checks, overdue := make(chan struct{}, 1000), make(chan struct{})
			d := &watchdog{takeOver: func() { close(overdue) }}
			d.mu.alarm = alarm.New(false, func() {
				checks <- struct{}{}
				d.check()
			})
			defer d.stop()
			s, began := new(step), time.Now()
			for range 1000 {
				time.Sleep(gap)
				d.enter(s)
				d.leave(s)
				d.endBatch(time.Since(began))
			}
			if len(checks) != want {
				t.Errorf("a step every %v: got %d checks, want %d", gap, len(checks), want)
			}
			d.enter(s)
			<-overdue
		})
	}
}
