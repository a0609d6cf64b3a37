package reports

import (
	"context"
	"errors"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

const (
	// reportCheckInterval is how often a broker checks whether a new controller needs its disk report.
	reportCheckInterval = time.Second
)

// A diskReporter reports the disks of this broker while self-repair is on.
type diskReporter struct{ opts Options }

func (r *diskReporter) start(started *component.Stack) {
	changed := make(chan struct{}, 1)
	settings.OnClusterConfigs(r.opts.Quorum, func() { component.Signal(changed) })
	started.Background("disk reports", func(ctx context.Context) {
		for ctx.Err() == nil {
			r.reportDisks(ctx)
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	})
}

// reportDisks sends reports until self-repair is off. The controller's state shows that it is on even if only the controllers
// have the key in their files.
func (r *diskReporter) reportDisks(ctx context.Context) {
	var to quorum.LeaderAndEpoch // the controller that got the last report
	var sent time.Time
	for unsupported := false; ; {
		img := r.opts.Quorum.Image()
		if img.Configs(settings.ClusterResource)[selfrepair.StateKey] == "" && !r.opts.Settings.RepairSettings(img).Enabled {
			return
		}
		if leader := r.opts.Quorum.Leader(); leader != to || !unsupported && time.Since(sent) >= selfrepair.ReportInterval {
			err := r.sendDiskReport(ctx)
			if errors.Is(err, rpc.ErrNoSelfRepair) && !unsupported {
				r.opts.Logger.Warn("config has no effect", "key", selfrepair.EnableKey, "reason", err.Error())
			}
			if err == nil || errors.Is(err, rpc.ErrNoSelfRepair) {
				to, sent, unsupported = leader, time.Now(), err != nil
			}
		}
		if !periodic.Wait(ctx, reportCheckInterval) {
			return
		}
	}
}

var errDiskStalled = errors.New("a disk has stalled")

func (r *diskReporter) sendDiskReport(ctx context.Context) error {
	if r.opts.Disks.Stalled() { // without reports, the controller stops choosing this broker as a target
		return errDiskStalled
	}
	static, _ := r.opts.Settings.Now().With(nil, nil)
	report := &selfrepair.Report{OwnRate: static.IsSet(controller.ThrottledRateKey)}
	for _, d := range r.opts.Logs.Dirs() {
		if !d.Online {
			continue
		}
		var logs int64
		for _, l := range d.Logs {
			replica := selfrepair.Replica{Topic: l.TopicID(), Partition: l.Partition().Partition, Size: l.Size()}
			report.Replicas, logs = append(report.Replicas, replica), logs+replica.Size
		}
		if total, free, err := d.Space(); err == nil {
			report.Disks = append(report.Disks, selfrepair.Disk{ID: d.ID, Total: total, Free: free, Logs: logs})
		}
	}
	report.Trim()
	if r.opts.Quorum.Leads() {
		return r.opts.Repairer.Report(r.opts.Logs.NodeID(), r.opts.Lifecycle.Epoch(), report)
	}
	return rpc.SendDiskReport(ctx, r.opts.Active, r.opts.Logs.NodeID(), r.opts.Lifecycle.Epoch(), report)
}
