package timeseries

import (
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// A Point holds the figures of one period. Each figure may be Unknown.
type Point struct {
	Time    time.Time `json:"time"`    // the end of the period
	Seconds float64   `json:"seconds"` // its length

	BytesIn   float64 `json:"bytesInPerSecond"`
	BytesOut  float64 `json:"bytesOutPerSecond"`
	RecordsIn float64 `json:"recordsInPerSecond"`

	// The percentiles of the Produce requests of all brokers are estimates from a histogram whose buckets double in width.
	ProduceP50 float64 `json:"produceP50Ms"`
	ProduceP99 float64 `json:"produceP99Ms"`
	RoundTrip  float64 `json:"roundTripMs"` // to the slowest broker; only a client measures it

	Lag int64 `json:"lag"` // of all groups, in records

	Partial    bool `json:"partial,omitempty"`    // the rates and percentiles lack a broker or a partition
	LagPartial bool `json:"lagPartial,omitempty"` // the lag lacks a broker, a group or a partition
}

// UnknownPoint returns a Point without any figure.
func UnknownPoint(end time.Time, length time.Duration) Point {
	return Point{
		Time: end.UTC(), Seconds: length.Seconds(), BytesIn: Unknown, BytesOut: Unknown, RecordsIn: Unknown,
		ProduceP50: Unknown, ProduceP99: Unknown, RoundTrip: Unknown, Lag: Unknown,
	}
}

// A Source is the time series of one broker, and the time at which it arrived.
type Source struct {
	Report
	Received time.Time
}

// Start returns the time at which the samples begin.
func (s *Source) Start() time.Time {
	if len(s.Samples) == 0 {
		return s.Received
	}
	return s.Received.Add(-time.Duration(s.Samples[0].AgeMs+s.Samples[0].Ms) * time.Millisecond)
}

// Merge returns the sums of the brokers' samples, oldest first. The last point covers the most recent Interval. The others
// end at multiples of their length, so that they keep their values from one call to the next. Periods for which no broker has
// samples are left out. With incomplete, all points are marked as partial.
func Merge(sources []*Source, incomplete bool) (points []Point) {
	if len(sources) == 0 {
		return nil
	}
	now, start := sources[0].Received, sources[0].Start()
	for _, s := range sources {
		if s.Received.Before(now) {
			now = s.Received
		}
		if s.Start().Before(start) {
			start = s.Start()
		}
	}
	step := Interval
	if now.Sub(start) > Length/2 {
		step *= 2
	}
	add := func(age, length time.Duration) {
		if p, ok := mergePeriod(sources, now.Add(-age), length); ok {
			p.Partial, p.LagPartial = p.Partial || incomplete, p.LagPartial || incomplete
			points = append(points, p)
		}
	}
	for age := now.Sub(now.Truncate(step)) + Length - step; age > 0; age -= step {
		add(age, step)
	}
	add(0, Interval)
	return points
}

// mergePeriod adds up the samples of one period. A sample that overlaps the period in part contributes in proportion. It
// reports false if no broker has samples for the period.
func mergePeriod(sources []*Source, end time.Time, length time.Duration) (p Point, found bool) {
	p = UnknownPoint(end, length)
	var in, out, records float64
	var produce [len(metrics.Buckets{})]float64
	for _, source := range sources {
		var covered int64
		var own struct{ in, out, records float64 }
		lag := Lag{Records: Unknown}
		newest := source.Received.Sub(end).Milliseconds()
		oldest := newest + length.Milliseconds()
		for i := range source.Samples {
			s := &source.Samples[i]
			overlap := min(oldest, s.AgeMs+s.Ms) - max(newest, s.AgeMs)
			if overlap <= 0 {
				continue
			}
			share := float64(overlap) / float64(s.Ms)
			covered, lag = covered+overlap, s.Lag
			own.in += share * float64(s.BytesIn)
			own.out += share * float64(s.BytesOut)
			own.records += share * float64(s.RecordsIn)
			for bucket, n := range s.Produce[:min(len(s.Produce), len(produce))] {
				produce[bucket] += share * float64(n)
			}
		}
		if lag.Records >= 0 {
			p.Lag = max(p.Lag, 0) + lag.Records
		}
		p.LagPartial = p.LagPartial || lag.Partial || lag.Records < 0
		if covered == 0 {
			p.Partial = true
			continue
		}
		seconds := float64(covered) / 1000
		in, out, records, found = in+own.in/seconds, out+own.out/seconds, records+own.records/seconds, true
	}
	p.BytesIn, p.BytesOut, p.RecordsIn = Round(in), Round(out), Round(records)
	p.ProduceP50, p.ProduceP99 = quantile(produce[:], 0.5), quantile(produce[:], 0.99)
	return p, found
}

// quantile estimates a quantile in milliseconds, as Prometheus does: it assumes that the durations in a bucket are evenly
// spread. It returns Unknown for an empty histogram.
func quantile(buckets []float64, q float64) float64 {
	var rank float64
	for _, n := range buckets {
		rank += q * n
	}
	for i, n := range buckets {
		if n > 0 && rank <= n {
			low, high := metrics.BucketRange(i)
			return Round((float64(low) + float64(high-low)*rank/n) / float64(time.Millisecond))
		}
		rank -= n
	}
	return Unknown
}

// Round rounds a figure to three decimals.
func Round(x float64) float64 { return math.Round(x*1000) / 1000 }

// Current returns the figures of one broker for the most recent Interval.
func Current(s *Source) Point {
	if p, ok := mergePeriod([]*Source{s}, s.Received, Interval); ok {
		return p
	}
	return UnknownPoint(s.Received, Interval)
}
