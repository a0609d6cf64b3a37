package quota

import (
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metrics"
)

// clock returns the time since some moment. It is that of requests, so that one may be recorded without another look at it.
func clock() time.Duration { return time.Duration(metrics.StartStopwatch()) }

// Windows are over what a rate is measured: quota.window.num and quota.window.size.seconds.
type Windows struct {
	Count int
	Size  time.Duration
}

func (w Windows) all() time.Duration { return time.Duration(w.Count) * w.Size }

// saved is for how long who is new may use the bound at once.
func (w Windows) saved() time.Duration { return w.all() - w.Size }

// A Rate is what was used lately (Kafka classes Rate and SampledStat). The zero value is nothing. It is not safe for concurrent use.
type Rate struct {
	samples []sample // the oldest first, at most Windows.Count + 1
	sum     int64    // of their values
}

// A sample begins with an event, takes those of one window, and counts until the last of them is as old as all windows.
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

// span is the time since the oldest sample, made up by whole windows to all but one.
func (r *Rate) span(w Windows, now time.Duration) (span time.Duration) {
	if len(r.samples) > 0 {
		span = now - r.samples[0].first
	}
	if least := w.saved(); span < least {
		span = least + span%w.Size
	}
	return max(span, time.Millisecond)
}

// pause is (rate - bound) / bound * span, if that is positive. (Kafka class QuotaUtils.)
func (r *Rate) pause(w Windows, bound float64, now time.Duration) time.Duration {
	over := float64(r.sum) - bound*float64(r.span(w, now))*1e-9
	if over <= 0 {
		return 0
	}
	return pauseOf(over / bound)
}

// pauseOf returns what throttle_time_ms can say.
func pauseOf(seconds float64) time.Duration {
	return time.Duration(math.Round(min(seconds*1000, math.MaxInt32))) * time.Millisecond
}

// Connect records a connection, and returns how long it has to wait if there may be so many a second: one window at most.
func (r *Rate) Connect(w Windows, bound int) time.Duration {
	now := clock()
	r.add(w, 1, now)
	return min(r.pause(w, float64(bound), now), w.Size)
}
