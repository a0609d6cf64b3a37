package broker

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/history"
	"github.com/gregor-kafka/gregor/internal/lag"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// brokerHistory is what the broker keeps for the console's charts.
type brokerHistory struct {
	disks history.Disks

	// startHistory sets these before clients are served.
	samples *history.Recorder
	dirs    map[string]string // the absolute path of each log directory, by its configured path
}

// recordSpace stores a result of the periodic check of free space, so that the history needs no file operation that a
// hanging disk could block.
func (b *Broker) recordSpace(dir string, total, free int64) {
	b.history.disks.Observe(time.Now(), dir, total, free)
}

// startHistory takes a sample at each history.Interval until shutdown. It uses a timer, so no goroutine exists in between.
func (b *Broker) startHistory() {
	h := &b.history
	h.samples, h.dirs = history.NewRecorder(time.Now()), map[string]string{}
	for _, d := range b.logs.Dirs() {
		h.dirs[d.Path] = d.Absolute
	}
	collector := &lag.Collector{
		NodeID: b.logs.NodeID(), Metadata: b.image, Groups: b.groups, Replicas: b.replicas, Leaders: b.api.EndOffsets, Logger: b.logger,
		Current:       func() bool { return b.standing().Current },
		GroupsTimeout: lagTimeout, RemoteTimeout: lagTimeout, UseFollowers: true,
	}
	ctx, cancel := context.WithCancel(context.Background())
	idle := make(chan struct{}, 1) // has a token unless a sample is being taken; its receiver owns timer and lagDue
	release := func() { idle <- struct{}{} }
	var timer *time.Timer
	var lagDue time.Time
	defer release()
	timer = time.AfterFunc(history.Interval, func() {
		<-idle
		defer release()
		if ctx.Err() != nil {
			return
		}
		now := time.Now()
		switch {
		case !collector.Current():
			h.samples.SetLag(unknownLag)
			lagDue = now
		case !now.Before(lagDue):
			total, interval := measureLag(ctx, collector)
			h.samples.SetLag(total)
			lagDue = now.Add(interval)
		}
		h.samples.Record(time.Now(), b.historyCounters())
		timer.Reset(history.Interval)
	})
	b.onStop("history", func(context.Context) error {
		cancel()
		<-idle
		defer release()
		timer.Stop()
		return nil
	})
}

func (b *Broker) historyCounters() history.Counters {
	stats := b.replicas.Stats()
	return history.Counters{
		BytesIn: stats[replica.BytesIn].Load(), BytesOut: stats[replica.BytesOut].Load(), RecordsIn: stats[replica.MessagesIn].Load(),
		Produce: b.api.ProduceTimes().Buckets(),
	}
}

// reportHistory implements api.Deps.History.
func (b *Broker) reportHistory() history.Report {
	h, now := &b.history, time.Now()
	report := history.Report{Samples: h.samples.Samples(now, b.historyCounters())}
	for _, d := range h.disks.List(now) {
		if d.Path, d.Reserve = h.dirs[d.Path], b.logs.Reserve(d.Total); d.Path != "" {
			report.Disks = append(report.Disks, d)
		}
	}
	return report
}
