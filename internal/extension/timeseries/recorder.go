package timeseries

import (
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

const (
	// Interval is the time between two samples.
	Interval = 15 * time.Second

	// Length is the time that the samples cover.
	Length = time.Hour

	samplesMax = int(Length/Interval) + 2
)

// Counters are the totals of a broker since its startup.
type Counters struct {
	BytesIn, BytesOut, RecordsIn int64
	Produce                      metrics.Buckets // the total time of Produce requests
}

// A Lag is the sum of the lag of the groups that a broker coordinates.
type Lag struct {
	Records int64 `json:"records"`           // or Unknown
	Partial bool  `json:"partial,omitempty"` // some groups or partitions are missing from the sum
}

// A Sample is what happened on a broker in one interval.
type Sample struct {
	AgeMs     int64   `json:"ageMs"` // of the end of the interval
	Ms        int64   `json:"ms"`    // the length of the interval
	BytesIn   int64   `json:"bytesIn,omitempty"`
	BytesOut  int64   `json:"bytesOut,omitempty"`
	RecordsIn int64   `json:"recordsIn,omitempty"`
	Produce   []int64 `json:"produce,omitempty"` // requests by the buckets of metrics.Buckets, without trailing zeros
	Lag       Lag     `json:"lag"`               // the most recent measurement at the end of the interval
}

// A Report is the time series of one broker.
type Report struct {
	Samples []Sample `json:"samples"` // oldest first; the last one ends at the time of the report
	Disks   []Disk   `json:"disks,omitempty"`
}

// A Recorder keeps the samples of one broker. It is safe for concurrent use.
type Recorder struct {
	start time.Time

	mu struct {
		sync.Mutex
		samples  []Sample // AgeMs is relative to start, and so is negative
		lastMs   int64    // when the last sample ended, since start
		counters Counters // at lastMs
		lag      Lag
	}
}

// NewRecorder returns a Recorder for counters that are 0 at start.
func NewRecorder(start time.Time) *Recorder {
	r := &Recorder{start: start}
	r.mu.lag.Records = Unknown
	return r
}

// SetLag stores the lag for the following samples.
func (r *Recorder) SetLag(l Lag) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.lag = l
}

// Record ends the current interval, and drops the oldest sample if necessary.
func (r *Recorder) Record(now time.Time, c Counters) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.current(now, &c)
	if len(r.mu.samples) == samplesMax {
		r.mu.samples = slices.Delete(r.mu.samples, 0, 1)
	}
	r.mu.samples, r.mu.lastMs, r.mu.counters = append(r.mu.samples, s), -s.AgeMs, c
}

// Samples returns the stored samples, followed by the interval that is still running.
func (r *Recorder) Samples(now time.Time, c Counters) []Sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.current(now, &c)
	list := append(slices.Clip(r.mu.samples), last)
	for i := range list {
		list[i].AgeMs -= last.AgeMs
	}
	return list
}

// current returns the sample of the running interval. It raises the counters in c that are lower than before, because a
// total can miss a topic that is being deleted. The caller holds r.mu.
func (r *Recorder) current(now time.Time, c *Counters) Sample {
	since := func(now *int64, before int64) int64 {
		*now = max(*now, before)
		return *now - before
	}
	ms, before := now.Sub(r.start).Milliseconds(), &r.mu.counters
	s := Sample{
		Ms: since(&ms, r.mu.lastMs), BytesIn: since(&c.BytesIn, before.BytesIn), BytesOut: since(&c.BytesOut, before.BytesOut),
		RecordsIn: since(&c.RecordsIn, before.RecordsIn), Lag: r.mu.lag,
	}
	s.AgeMs = -ms
	for i := len(c.Produce) - 1; i >= 0; i-- {
		if n := since(&c.Produce[i], before.Produce[i]); n > 0 {
			if s.Produce == nil {
				s.Produce = make([]int64, i+1)
			}
			s.Produce[i] = n
		}
	}
	return s
}
