package sampler

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/web/lag"
)

// Options are the sources of a Sampler.
type Options struct {
	Logs         *logdir.Manager
	Traffic      func() *replica.TopicStats // returns the totals of all topics
	ProduceTimes func() *metrics.Histogram
	Lag          lag.Collector // Start sets its timeouts, UseFollowers and Uncommitted
}

// A Sampler keeps the time series of one broker. The zero value accepts ObserveSpace, because the log directories report their
// space before the other sources exist. Report and Stop may be called after Start has returned.
type Sampler struct {
	disks timeseries.Disks

	// Start sets these.
	options Options
	samples *timeseries.Recorder
	dirs    map[string]string // the absolute path of each log directory, by its configured path
	cancel  context.CancelFunc

	idle   chan struct{} // has a token unless a sample is being taken; its receiver owns timer and lagDue
	timer  *time.Timer
	lagDue time.Time
}

// ObserveSpace stores a result of the periodic check of free space, so that the time series needs no file operation that a
// hanging disk could block.
func (s *Sampler) ObserveSpace(dir string, total, free int64) {
	s.disks.Observe(time.Now(), dir, total, free)
}

// Start takes a sample at each timeseries.Interval until Stop. It uses a timer, so no goroutine exists in between.
func (s *Sampler) Start(o Options) {
	o.Lag.GroupsTimeout, o.Lag.RemoteTimeout, o.Lag.UseFollowers, o.Lag.Uncommitted = lagTimeout, lagTimeout, true, true
	s.options, s.samples, s.dirs = o, timeseries.NewRecorder(time.Now()), map[string]string{}
	for _, d := range o.Logs.Dirs() {
		s.dirs[d.Path] = d.Absolute
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel, s.idle = cancel, make(chan struct{}, 1)
	defer s.release()
	s.timer = time.AfterFunc(timeseries.Interval, func() { s.sample(ctx) })
}

// Stop cancels a running sample and waits for it.
func (s *Sampler) Stop() {
	s.cancel()
	<-s.idle
	defer s.release()
	s.timer.Stop()
}

func (s *Sampler) release() { s.idle <- struct{}{} }

func (s *Sampler) sample(ctx context.Context) {
	<-s.idle
	defer s.release()
	if ctx.Err() != nil {
		return
	}
	s.updateLag(ctx)
	s.samples.Record(time.Now(), s.counters())
	s.timer.Reset(timeseries.Interval)
}

func (s *Sampler) counters() timeseries.Counters {
	stats := s.options.Traffic()
	return timeseries.Counters{
		BytesIn: stats[replica.BytesIn].Load(), BytesOut: stats[replica.BytesOut].Load(), RecordsIn: stats[replica.MessagesIn].Load(),
		Produce: s.options.ProduceTimes().Buckets(),
	}
}

// Report returns the time series up to now.
func (s *Sampler) Report() timeseries.Report {
	now := time.Now()
	report := timeseries.Report{Samples: s.samples.Samples(now, s.counters())}
	for _, d := range s.disks.List(now) {
		d.Path, d.Reserve = s.dirs[d.Path], s.options.Logs.Reserve(d.Total)
		if d.Path != "" {
			report.Disks = append(report.Disks, d)
		}
	}
	return report
}
