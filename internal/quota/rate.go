package quota

import (
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// clock returns a monotonic time. It is the clock of request timestamps, so a request can be recorded without reading
// the clock again.
func clock() time.Duration { return time.Duration(metrics.StartStopwatch()) }

// Windows are the sample windows over which a rate is measured: quota.window.num and quota.window.size.seconds.
type Windows struct {
	Count int
	Size  time.Duration
}

func (w Windows) all() time.Duration { return time.Duration(w.Count) * w.Size }

// saved returns the burst allowance: a new client may use the quota for this much time at once.
func (w Windows) saved() time.Duration { return w.all() - w.Size }

// A Rate measures recent usage (Kafka classes Rate and SampledStat). The zero value has recorded nothing. It is not
// safe for concurrent use.
type Rate struct {
	samples []sample // oldest first; at most Windows.Count + 1
	sum     int64    // sum of the samples' values
}

// A sample starts with an event and collects the events of one window. It expires when its last event is as old as all
// windows together.
type sample struct {
	first, last time.Duration
	value       int64
}

func (r *Rate) expire(w Windows, now time.Duration) {
	for len(r.samples) > 0 && (now-r.samples[0].last >= w.all() || len(r.samples) > w.Count+1) {
		r.sum -= r.samples[0].value
		r.samples = slices.Delete(r.samples, 0, 1)
	}
}

func (r *Rate) add(w Windows, value int64, now time.Duration) {
	if n := len(r.samples); n == 0 || now-r.samples[n-1].first >= w.Size {
		r.samples = append(r.samples, sample{first: now})
	}
	s := &r.samples[len(r.samples)-1]
	s.last, s.value, r.sum = now, s.value+value, r.sum+value
	r.expire(w, now)
}

// span returns the time since the oldest sample, padded with whole windows to at least Count-1 windows.
func (r *Rate) span(w Windows, now time.Duration) (span time.Duration) {
	if len(r.samples) > 0 {
		span = now - r.samples[0].first
	}
	if least := w.saved(); span < least {
		span = least + span%w.Size
	}
	return max(span, time.Millisecond)
}

// throttleTime returns (rate - limit) / limit * span, or 0 if that is not positive. (Kafka class QuotaUtils.)
func (r *Rate) throttleTime(w Windows, limit float64, now time.Duration) time.Duration {
	over := float64(r.sum) - limit*float64(r.span(w, now))*1e-9
	if over <= 0 {
		return 0
	}
	return toThrottleTime(over / limit)
}

// toThrottleTime converts seconds to a duration that throttle_time_ms can represent.
func toThrottleTime(seconds float64) time.Duration {
	return time.Duration(math.Round(min(seconds*1000, math.MaxInt32))) * time.Millisecond
}

// Connect records a connection and returns how long it must wait under a limit of connections per second. The wait is
// at most one window.
func (r *Rate) Connect(w Windows, limit int) time.Duration {
	now := clock()
	r.add(w, 1, now)
	return min(r.throttleTime(w, float64(limit), now), w.Size)
}
