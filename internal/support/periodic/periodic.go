// Package periodic schedules repeated work so that all of it shares few wakeups.
//
// Waking an idle process costs far more than a check that finds nothing to do. Waits therefore end at whole seconds, or at
// whole fractions of a second, which are the same for all tasks of the process.
package periodic

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// origin is a whole second. It has a monotonic reading, so setting the clock does not move the wakeups.
var origin = func() time.Time {
	now := time.Now()
	return now.Add(-time.Duration(now.Nanosecond()))
}()

// Delay returns the time until the next run of a task. It is never longer than interval, and less than a second shorter.
// An interval that is neither a multiple nor a divisor of a second is returned as it is.
func Delay(interval time.Duration) time.Duration {
	step := min(interval, time.Second)
	if step <= 0 || interval%step != 0 || time.Second%step != 0 {
		return interval
	}
	return interval - (time.Since(origin)%step+step)%step // virtual time is before origin
}

// Wait sleeps for Delay(interval), and reports whether ctx is still active.
func Wait(ctx context.Context, interval time.Duration) bool {
	return backoff.Sleep(ctx, Delay(interval)) == nil
}
