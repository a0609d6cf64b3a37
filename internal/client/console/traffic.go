package console

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// The sources of traffic.
const (
	trafficFromBrokers = "brokers"
	trafficFromConsole = "console"
)

// traffic is the last hour of a cluster or of one broker.
type traffic struct {
	Source string             `json:"source"`
	Since  time.Time          `json:"since"`
	Note   string             `json:"note,omitempty"` // what the points lack, and why
	Points []timeseries.Point `json:"points"`
}

// clusterTraffic merges the histories of the brokers. If a broker keeps none or does not show it to this user, it returns
// the session's own measurements.
func clusterTraffic(r *request, o *admin.Overview) *traffic {
	var sources []*timeseries.Source
	var absent, younger []int32
	var reason string
	t := &traffic{Source: trafficFromBrokers, Since: time.Now()}
	for _, n := range o.Nodes {
		switch b := o.Brokers[n.ID]; {
		case b == nil && n.Replicas == 0:
		case b == nil || !b.Responded():
			absent = append(absent, n.ID)
		case admin.Denied(b.Err):
			reason = "the brokers' own history needs the permission Describe on the cluster"
		case b.Err != nil:
			reason = fmt.Sprintf("broker %d runs Apache Kafka or an earlier gregor release, and keeps no history", n.ID)
		default:
			sources = append(sources, b.TimeSeries)
			if b.TimeSeries.Start().Before(t.Since) {
				t.Since = b.TimeSeries.Start()
			}
		}
	}
	sampler := stateOf[trafficSampler](r.session)
	if reason != "" {
		return sampler.read(r.session, reason)
	}
	sampler.stop()
	t.Since, t.Points = t.Since.UTC(), append([]timeseries.Point{}, timeseries.Merge(sources, absent != nil)...)
	for _, n := range o.Nodes {
		if b := o.Brokers[n.ID]; b != nil && b.TimeSeries != nil && len(t.Points) > 0 && !b.TimeSeries.Start().Before(t.Points[0].Time) {
			younger = append(younger, n.ID)
		}
	}
	switch {
	case absent != nil:
		t.Note = fmt.Sprintf("Dashed lines lack the history of %s, which cannot be reached.", selfrepair.Brokers(absent))
	case younger != nil:
		t.Note = fmt.Sprintf("Dashed lines lack the history of %s, which begins at the last startup.", selfrepair.Brokers(younger))
	}
	return t
}

// brokerTraffic returns the history of one broker.
func brokerTraffic(source *timeseries.Source) *traffic {
	points := append([]timeseries.Point{}, timeseries.Merge([]*timeseries.Source{source}, false)...)
	return &traffic{Source: trafficFromBrokers, Since: source.Start().UTC(), Points: points}
}

// trafficView is the argument of the template "traffic".
type trafficView struct {
	Notes  []string
	Charts []chart
}

// view draws the charts. groups says whose lag the points have.
func (t *traffic) view(groups string) trafficView {
	waiting := "Waiting for the first measurement"
	if t.Source == trafficFromBrokers && len(t.Points) == 0 && t.Note != "" {
		waiting = "No broker has reported its history"
	}
	draw := func(s chartSpec, values func(*timeseries.Point) (partial bool, _ []float64)) chart {
		points := make([]chartPoint, len(t.Points))
		for i := range t.Points {
			p := &t.Points[i]
			points[i].end, points[i].length = p.Time, time.Duration(p.Seconds*float64(time.Second))
			points[i].partial, points[i].values = values(p)
		}
		return s.draw(points, time.Now())
	}
	perSecond := chartCount(func(x float64) string { return formatRate(x) + "/s" })
	records := draw(chartSpec{"Records", "per second", waiting, perSecond, []string{"In"}},
		func(p *timeseries.Point) (bool, []float64) { return p.Partial, []float64{p.RecordsIn} })
	whole := chartCount(func(x float64) string { return human.Grouped(int64(min(x, 1<<62))) })
	lag := draw(chartSpec{"Consumer lag", "records, " + groups, waiting, whole, []string{"Lag"}},
		func(p *timeseries.Point) (bool, []float64) { return p.LagPartial, []float64{float64(p.Lag)} })

	var v trafficView
	if t.Note != "" {
		v.Notes = append(v.Notes, t.Note)
	}
	if t.Source == trafficFromConsole {
		v.Charts = []chart{records, draw(chartSpec{"Round trip", "from the console", waiting, chartMillis(), []string{"Slowest broker"}},
			func(p *timeseries.Point) (bool, []float64) { return false, []float64{p.RoundTrip} }), lag}
		if records.Lines[0].Dashed != "" || lag.Lines[0].Dashed != "" {
			v.Notes = append(v.Notes, "Dashed lines lack some partitions or groups.")
		}
		return v
	}
	v.Charts = []chart{
		draw(chartSpec{"Throughput", "per second, without replication", waiting, chartBytes("/s"), []string{"In", "Out"}},
			func(p *timeseries.Point) (bool, []float64) { return p.Partial, []float64{p.BytesIn, p.BytesOut} }),
		records,
		draw(chartSpec{"Produce latency", "estimated from histograms", "No produce requests", chartMillis(), []string{"p99", "Median"}},
			func(p *timeseries.Point) (bool, []float64) { return p.Partial, []float64{p.ProduceP99, p.ProduceP50} }),
		lag,
	}
	if slices.ContainsFunc(t.Points, func(p timeseries.Point) bool { return p.Lag >= 0 && p.LagPartial && !p.Partial }) {
		v.Notes = append(v.Notes, "Dashed lag lacks groups or partitions whose offsets were not available or are not committed yet.")
	}
	return v
}

// A trafficSampler measures a cluster for one session, as long as the session is in use.
type trafficSampler struct {
	mu struct {
		sync.Mutex
		cancel context.CancelFunc // nil unless it is running
		since  time.Time
		points []timeseries.Point
	}
}

const (
	trafficFirstWait = 4 * time.Second  // so that the first update of the page has a rate
	trafficIdleMax   = 10 * time.Minute // without a request, after which sampling stops
	trafficCostRatio = 20               // of the wait to the time that a measurement takes
	trafficWaitMax   = 2 * time.Minute
)

// read returns the points so far, and starts sampling if necessary.
func (t *trafficSampler) read(s *session, reason string) *traffic {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.points = slices.DeleteFunc(t.mu.points, trafficExpired)
	if t.mu.cancel == nil {
		if len(t.mu.points) == 0 {
			t.mu.since = time.Now()
		}
		ctx, cancel := context.WithCancel(s.ctx)
		t.mu.cancel = cancel
		s.background(func(context.Context) { t.run(ctx, s) })
	}
	note := fmt.Sprintf("Measured by the console since %s, for the topics and groups that you may describe: %s.", formatTime(t.mu.since), reason)
	return &traffic{Source: trafficFromConsole, Since: t.mu.since.UTC(), Note: note, Points: append([]timeseries.Point{}, t.mu.points...)}
}

func trafficExpired(p timeseries.Point) bool { return time.Since(p.Time) > timeseries.Length }

func (t *trafficSampler) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.cancel != nil {
		t.mu.cancel()
		t.mu.cancel = nil
	}
}

func (t *trafficSampler) run(ctx context.Context, s *session) {
	var probe admin.TrafficProbe
	for wait := trafficFirstWait; s.idle() < trafficIdleMax; wait = timeseries.Interval {
		start := time.Now()
		p := probe.Measure(ctx, s.client)
		if ctx.Err() != nil {
			return
		}
		t.mu.Lock()
		t.mu.points = append(slices.DeleteFunc(t.mu.points, trafficExpired), p)
		t.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-time.After(min(max(wait, trafficCostRatio*time.Since(start)), trafficWaitMax)):
		}
	}
	t.stop()
}
