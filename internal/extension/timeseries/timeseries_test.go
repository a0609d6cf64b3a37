package timeseries

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// steady returns the time series of a broker that has received rate bytes per second, and one request of some latency per second.
func steady(now time.Time, uptime time.Duration, rate int64, latency time.Duration) *Source {
	r := NewRecorder(now.Add(-uptime))
	r.SetLag(Lag{Records: rate})
	var h metrics.Histogram
	var c Counters
	for t := time.Second; t <= uptime; t += time.Second {
		h.Observe(latency)
		c.BytesIn, c.Produce = c.BytesIn+rate, h.Buckets()
		if t%Interval == 0 {
			r.Record(now.Add(t-uptime), c)
		}
	}
	return &Source{Report{Samples: r.Samples(now, c)}, now}
}

func TestMerge(t *testing.T) {
	now := epoch.Add(7 * time.Second)
	old, young := steady(now, 3*time.Hour+4*time.Second, 100, time.Millisecond), steady(now.Add(time.Second), 10*time.Minute, 10, time.Second)
	if len(old.Samples) != samplesMax+1 {
		t.Errorf("%d samples after three hours", len(old.Samples))
	}
	points := Merge([]*Source{old, young}, false)
	if len(points) != 121 || !points[119].Time.Equal(epoch) || !points[120].Time.Equal(now) {
		t.Fatalf("got %d points: %v", len(points), points)
	}
	for _, p := range points {
		// The percentiles are those of all requests, not an average of the brokers' percentiles.
		if p.Time.After(young.Start()) {
			if p.BytesIn != 110 || p.Lag != 110 || p.Partial || p.LagPartial || p.ProduceP99 < 536 || p.ProduceP99 > 1074 {
				t.Errorf("with both brokers: %+v", p)
			}
		} else if p.BytesIn != 100 || p.Lag != 100 || !p.Partial || !p.LagPartial || p.ProduceP50 < 0.52 || p.ProduceP99 > 1.05 {
			t.Errorf("with one broker: %+v", p)
		}
	}
	if p := Merge([]*Source{young}, true); len(p) != 41 || !p[40].Partial || !p[40].LagPartial {
		t.Errorf("got %d points: %+v", len(p), p)
	}
}

// A total can miss a topic while that is being deleted.
func TestCounterThatDips(t *testing.T) {
	r := NewRecorder(epoch)
	for i, total := range []int64{1000, 10, 1000} {
		r.Record(epoch.Add(time.Duration(i+1)*Interval), Counters{BytesIn: total})
	}
	s := r.Samples(epoch.Add(4*Interval), Counters{BytesIn: 1001})
	if s[0].BytesIn != 1000 || s[1].BytesIn != 0 || s[2].BytesIn != 0 || s[3].BytesIn != 1 || s[3].AgeMs != 0 || s[0].AgeMs != 45_000 {
		t.Errorf("got %+v", s)
	}
}

func TestForecast(t *testing.T) {
	const gib, total, hour = 1 << 30, 1000 << 30, 3600.0
	// teeth is the use of a topic that gets 12 GiB an hour, of which retention deletes everything once in a period.
	teeth := func(s, period float64) float64 { return math.Mod(s, period) / hour * 12 * gib }
	noise := rand.New(rand.NewPCG(1, 2))
	for name, c := range map[string]struct {
		length time.Duration
		used   func(seconds float64) float64
		trend  Trend
		rate   float64 // GiB per hour
	}{
		"too short":             {14 * time.Minute, func(s float64) float64 { return s * gib / hour }, TooEarly, 0},
		"linear":                {20 * time.Minute, func(s float64) float64 { return s * gib / hour }, Growing, 1},
		"idle":                  {time.Hour, func(float64) float64 { return gib }, Steady, 0},
		"noise":                 {time.Hour, func(float64) float64 { return noise.Float64() * gib }, Steady, 0},
		"shrinking":             {time.Hour, func(s float64) float64 { return (2 - s/hour) * gib }, Steady, 0},
		"one jump":              {time.Hour, func(s float64) float64 { return math.Floor(s/2000) * 50 * gib }, Steady, 0},
		"short teeth":           {time.Hour, func(s float64) float64 { return teeth(s, 307) }, Steady, 0},
		"long teeth":            {23 * time.Hour, func(s float64) float64 { return teeth(s, 6*hour) }, Steady, 0},
		"growing teeth":         {2 * time.Hour, func(s float64) float64 { return teeth(s, 300) + s*gib/hour }, Growing, 1},
		"growth has ended":      {8 * time.Hour, func(s float64) float64 { return min(s, 5*hour)*gib/hour + teeth(s, 300) }, Steady, 0},
		"growth after ten days": {243 * time.Hour, func(s float64) float64 { return max(s-234*hour, 0)*20*gib/hour + teeth(s, 300) }, Growing, 20},
		"after a deleted topic": {4 * time.Hour, func(s float64) float64 { return (1-min(math.Floor(s/hour), 1))*300*gib + s*gib/hour }, Growing, 1},
	} {
		var disks Disks
		var free int64
		for at := time.Duration(0); at <= c.length; at += 5 * time.Second {
			free = total - int64(c.used(at.Seconds()))
			disks.Observe(epoch.Add(at), "/data", total, free)
		}
		d := disks.List(epoch.Add(c.length))[0]
		d.Reserve = 200 * gib
		f, rate := d.Forecast(), c.rate*gib/hour
		if f.Trend != c.trend || math.Abs(f.Growth-rate) > rate/10 || len(d.Free) > diskPointsMax || f.BasisSeconds > int64(c.length.Seconds()) {
			t.Errorf("%s: got %+v, want %s at %.0f", name, f, c.trend, rate)
		}
		if want := float64(free-d.Reserve) / rate; rate > 0 && math.Abs(float64(f.FullInSeconds)-want) > want/10 || rate == 0 && f.FullInSeconds != Unknown {
			t.Errorf("%s: full in %d s, want %.0f", name, f.FullInSeconds, want)
		}
	}
}

func TestDiskGapAndResize(t *testing.T) {
	var disks Disks
	disks.Observe(epoch, "/data", 100, 50)
	disks.Observe(epoch.Add(70*time.Second), "/data", 101, 40)
	if d := disks.List(epoch.Add(75 * time.Second))[0]; len(d.Free) != 3 || d.Free[1] != Unknown || d.Free[2] != 40 || d.AgeMs != 15_000 {
		t.Errorf("got %+v", d)
	}
	disks.Observe(epoch.Add(80*time.Second), "/data", 200, 140)
	if d := disks.List(epoch.Add(80 * time.Second))[0]; len(d.Free) != 1 || d.Total != 200 {
		t.Errorf("got %+v", d)
	}
}
