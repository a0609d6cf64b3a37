package metrics

import "time"

// A Stopwatch measures elapsed time. It reads only the monotonic clock, whereas time.Now also reads the wall clock. The
// difference is measurable in a request that takes a microsecond.
type Stopwatch time.Duration

var epoch = time.Now()

// StartStopwatch returns a Stopwatch that starts now.
func StartStopwatch() Stopwatch { return Stopwatch(time.Since(epoch)) }

// Elapsed returns the time since the Stopwatch was started.
func (s Stopwatch) Elapsed() time.Duration { return time.Since(epoch) - time.Duration(s) }
