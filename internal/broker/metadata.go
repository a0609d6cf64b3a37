package broker

import (
	"context"
	"errors"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// followMetadata applies the current image and subscribes to later changes. It then starts replication and the
// background tasks of the logs.
func (b *Broker) followMetadata(context.Context, *config.Broker) error {
	b.configureReplication()
	b.configureRemoteReads()
	b.applier.apply, b.applier.onStall = b.applyUnlessReplaced, b.onStall
	b.quorum.Subscribe(b.applier.deliver)
	b.replicas.Start()
	b.onStop("replica fetchers", func(context.Context) error {
		b.replicas.Close()
		return nil
	})
	b.logs.Start(context.Background())
	b.background("replica withdrawal", (&withdrawals{b: b}).run)
	b.startCleaner()
	return nil
}

// apply applies one metadata delta to the broker's components. The applier calls it for each delta, in order.
func (b *Broker) apply(d *metadata.Delta) {
	b.deleteOutdatedLogs(d.After)
	if slices.ContainsFunc(d.Configs, b.settings.concerns) {
		b.reconfigure(d.After)
	}
	for _, r := range d.Configs {
		if r.Type == metadata.ResourceTopic {
			b.configureTopic(d.After, d.After.Topic(r.Name))
		}
	}
	if len(d.Configs)+len(d.Brokers) > 0 {
		b.loadReports(d.After)
	}
	if b.tier != nil {
		b.applyToTier(d)
	}
	switch err := b.replicas.Apply(d); {
	case errors.Is(err, logdir.ErrClosed):
		b.logger.Info("shutdown interrupted the creation of partitions; the next startup creates them")
	case err != nil:
		b.logger.Error("partitions are offline because their logs could not be created or deleted", "err", err)
	}
	b.recordApplied(d)
	b.reportInternalTopics(d)
	b.compareDirectories(d)
	b.groups.Apply(d)
	b.shareCoordinator.Apply(d)
	if b.lifecycle != nil {
		b.lifecycle.ReportFencing(d)
	}
}

// reconfigure applies changed dynamic broker configs.
func (b *Broker) reconfigure(img *metadata.Image) {
	before := b.settings.now()
	b.settings.load(img)
	now := b.settings.now()
	if logdir.LogConfig(before.Topic(nil)) != logdir.LogConfig(now.Topic(nil)) { // the topic defaults have changed
		for t := range img.Topics() {
			b.configureTopic(img, t)
		}
	}
	b.configureReplication()
	b.configureRemoteReads()
	b.cleaner.Reconfigure(b.cleanerConfig(now))
	b.reconfigureLogs()
	if l := b.limiter.Load(); l != nil && limitsDiffer(before, now) {
		l.set(now)
	}
}

// configureTopic applies a topic's configuration to its logs. It does nothing for a deleted topic (nil).
func (b *Broker) configureTopic(img *metadata.Image, t *metadata.Topic) {
	b.settings.configuring.Lock()
	defer b.settings.configuring.Unlock()
	b.configureTopicLocked(img, t)
}

func (b *Broker) configureTopicLocked(img *metadata.Image, t *metadata.Topic) {
	if t != nil {
		b.logs.SetConfig(t.Name, len(t.Partitions), b.settings.logConfig(img, t.Name))
	}
}

// A shardLeader is a coordinator, which runs a shard for each partition of its topic that this broker leads.
type shardLeader interface {
	Lead(partition, epoch int32)
	Resign(partition, epoch int32)
}

// partitionChanged tells the coordinators and tiered storage which of their partitions this broker leads.
func (b *Broker) partitionChanged(p topic.Partition, s *replica.PartitionState) {
	if b.tier != nil {
		b.tier.manager.Changed(p)
	}
	switch c := b.coordinators[p.Topic]; {
	case c == nil:
	case s.Leading:
		c.Lead(p.Partition, s.LeaderEpoch)
	default:
		c.Resign(p.Partition, s.LeaderEpoch)
	}
}

// belongs reports whether the metadata assigns a replica of the partition to the node.
func belongs(img *metadata.Image, nodeID int32, p topic.Partition) bool {
	t := img.Topic(p.Topic)
	return t != nil && int(p.Partition) < len(t.Partitions) && slices.Contains(t.Partitions[p.Partition].Replicas, nodeID)
}

// awaitImage waits until a metadata image satisfies done and the components that have subscribed so far have received
// it. Its subscription is never removed, so it is only for startup.
func (b *Broker) awaitImage(ctx context.Context, done func(*metadata.Image) bool) error {
	reached, found := make(chan struct{}), false
	b.quorum.Subscribe(func(img *metadata.Image, _ *metadata.Delta) {
		if !found && done(img) {
			found = true
			close(reached)
		}
	})
	select {
	case <-reached:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
