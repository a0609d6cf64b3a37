package broker

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

const (
	// reportCheckInterval is how often a broker checks whether a new controller needs its disk report.
	reportCheckInterval = time.Second

	repairNeedsCluster = "a single node has no other broker to move replicas to"
)

// repairSettings returns the settings of self-repair according to an image, which this node may not have applied yet.
func (s *settings) repairSettings(img *metadata.Image) controller.RepairSettings {
	c, _ := s.now().With(img.Configs(clusterResource), nil)
	return controller.RepairSettings{
		Enabled: c.Bool(selfrepair.EnableKey), Absence: c.Milliseconds("gregor.self.repair.absence.ms"),
		BytesPerSecond: c.Long("gregor.self.repair.bytes.per.second"), MaxMoves: c.Int("gregor.self.repair.max.moves"),
		DiskPercent: c.Int("gregor.self.repair.disk.percent"),
	}
}

// repairWithoutEffect returns why a dynamic value of a self-repair key changes nothing, or "".
func repairWithoutEffect(c *config.Broker, r metadata.ConfigResource, key string) string {
	switch {
	case !strings.HasPrefix(key, selfrepair.KeyPrefix):
		return ""
	case !c.Mode().Clustered():
		return repairNeedsCluster
	case r != clusterResource:
		return "self-repair reads only the cluster-wide value"
	}
	return ""
}

// onClusterConfigs calls f, which must not block, after each change to the cluster-wide broker configs.
func (b *Broker) onClusterConfigs(f func()) {
	b.quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if slices.Contains(d.Configs, clusterResource) {
			f()
		}
	})
}

// startRepairer starts self-repair on a controller of a multi-node cluster.
func (b *Broker) startRepairer(c *config.Broker, own *controller.Controller) {
	if !b.mode.Clustered() && c.Bool(selfrepair.EnableKey) {
		b.logger.Warn("config has no effect", "key", selfrepair.EnableKey, "reason", repairNeedsCluster)
	}
	if b.mode.Controller() {
		b.repairer = controller.NewRepairer(own, b.settings.repairSettings)
		b.onClusterConfigs(b.repairer.Wake)
		b.background("self-repair", b.repairer.Run)
	}
}

// startDiskReports makes a broker of a multi-node cluster report its disks to the active controller while self-repair is on.
// The controller cannot request them, because a dedicated one has no credentials for the brokers' listeners.
func (b *Broker) startDiskReports() {
	if !b.mode.Clustered() {
		return
	}
	changed := make(chan struct{}, 1)
	b.onClusterConfigs(func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	})
	b.background("disk reports", func(ctx context.Context) {
		for ctx.Err() == nil {
			b.reportDisks(ctx)
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	})
}

// reportDisks sends reports until self-repair is off. The controller's state shows that it is on even if only the controllers
// have the key in their files.
func (b *Broker) reportDisks(ctx context.Context) {
	var to quorum.LeaderAndEpoch // the controller that got the last report
	var sent time.Time
	for unsupported := false; ; {
		img := b.quorum.Image()
		if img.Configs(clusterResource)[selfrepair.StateKey] == "" && !b.settings.repairSettings(img).Enabled {
			return
		}
		if leader := b.quorum.Leader(); leader != to || !unsupported && time.Since(sent) >= selfrepair.ReportInterval {
			err := b.sendDiskReport(ctx)
			if errors.Is(err, rpc.ErrNoSelfRepair) && !unsupported {
				b.logger.Warn("config has no effect", "key", selfrepair.EnableKey, "reason", err.Error())
			}
			if err == nil || errors.Is(err, rpc.ErrNoSelfRepair) {
				to, sent, unsupported = leader, time.Now(), err != nil
			}
		}
		if backoff.Sleep(ctx, reportCheckInterval) != nil {
			return
		}
	}
}

var errDiskStalled = errors.New("a disk has stalled")

func (b *Broker) sendDiskReport(ctx context.Context) error {
	if b.disks.current.Load().stalled { // without reports, the controller stops choosing this broker as a target
		return errDiskStalled
	}
	static, _ := b.settings.now().With(nil, nil)
	report := &selfrepair.Report{OwnRate: static.IsSet(controller.ThrottledRateKey)}
	for _, d := range b.logs.Dirs() {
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
	if b.quorum.Leads() {
		return b.repairer.Report(b.logs.NodeID(), b.lifecycle.Epoch(), report)
	}
	return rpc.SendDiskReport(ctx, b.member.active, b.logs.NodeID(), b.lifecycle.Epoch(), report)
}
