package broker

import (
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/api/silentnode"
	"github.com/gregor-kafka/gregor/internal/broker/connlimit"
	"github.com/gregor-kafka/gregor/internal/broker/disks"
	"github.com/gregor-kafka/gregor/internal/broker/problems"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// followMetadata applies the current image and subscribes to later changes. It then starts replication and the
// background tasks of the logs.
func (b *Broker) followMetadata(_ context.Context, c *config.Broker) error {
	if b.timings.Fast && c.Bool("gregor.fast.failover.clients.enable") {
		b.silentNodes = silentnode.NewWatch(silentnode.Options{Image: b.image, IsSilent: b.contacts.IsSilent, Logger: b.logger})
	}
	b.configureReplication(b.quorum.Image())
	b.pools.Follow(b.configureReadsAndCleaner)
	b.applier.Follow(b.quorum, b.applyUnlessReplaced, b.onStall)
	b.replicas.Start()
	b.started.OnStop("replica fetchers", func(context.Context) error {
		b.mirrors.Close()
		b.replicas.Close()
		return nil
	})
	b.logs.Start(context.Background())
	disks.StartWithdrawals(disks.WithdrawalOptions{
		Watch: b.disks, Logs: b.logs, Replicas: b.replicas, Quorum: b.quorum, Settings: b.settings, Controller: b.controller,
		Peers: b.peers, Lifecycle: b.lifecycle, Logger: b.logger,
	}, &b.started)
	b.startCleaner()
	b.started.Background("deleted topics", b.deleted.Run)
	b.started.Background("changed retention", b.deleted.RunRetention)
	return nil
}

// apply applies one metadata delta to the broker's components. The applier calls it for each delta, in order.
func (b *Broker) apply(d *metadata.Delta) {
	b.stored.Apply(d)
	b.dirs.DeleteStaleLogs(b.logs, d.After)
	before := b.settings.Now()
	brokerChanged := b.settings.ChangedBy(d)
	if brokerChanged {
		b.settings.Load(d.After)
	}
	b.deleted.Notice(d) // before the logs get the new settings
	if brokerChanged {
		b.reconfigure(d.After, before)
	} else if len(d.Brokers) > 0 {
		b.configureFetchers(d.After)
	}
	for _, r := range d.Configs {
		if r.Type == metadata.ResourceTopic {
			b.settings.ConfigureTopic(d.After, d.After.Topic(r.Name))
		}
	}
	b.configureMirrored(d)
	if len(d.Configs)+len(d.Brokers) > 0 {
		b.rollback.LoadReports(d.After)
	}
	if b.tier != nil {
		b.tier.Apply(d)
	}
	silenced := b.silentNodes.Apply(d)
	switch err := b.replicas.Apply(d); {
	case errors.Is(err, logdir.ErrClosed):
		b.logger.Info("shutdown interrupted the creation of partitions; the next startup creates them")
	case err != nil:
		b.logger.Error("partitions are offline because their logs could not be created or deleted", "err", err)
	}
	if silenced {
		b.replicas.WakeFetches()
	}
	b.rollback.Record(d)
	problems.LogInternalTopics(b.settings.Now(), d, b.logger)
	b.directories.Compare(d, b.logs, b.replicas)
	b.coordinators.Apply(d)
	b.registry.Apply(d)
	b.mirrors.Apply(d)
	b.deleted.Applied(d)
	if b.lifecycle != nil {
		b.lifecycle.ReportFencing(d)
	}
}

// reconfigure applies the dynamic broker configs that have changed since before.
func (b *Broker) reconfigure(img *metadata.Image, before *config.Broker) {
	now := b.settings.Now()
	if logdir.LogConfig(before.Topic(nil)) != logdir.LogConfig(now.Topic(nil)) { // the topic defaults have changed
		for t := range img.Topics() {
			b.settings.ConfigureTopic(img, t)
		}
	}
	if before.InternalTopic(topic.Schemas) != now.InternalTopic(topic.Schemas) {
		b.settings.ConfigureTopic(img, img.Topic(topic.Schemas))
	}
	b.configureReplication(img)
	b.configureReadsAndCleaner()
	b.reconfigureLogs()
	if l := b.limiter.Load(); l != nil && connlimit.Differ(before, now) {
		l.Set(now)
	}
}

// partitionChanged tells the coordinators and tiered storage which of their partitions this broker leads.
func (b *Broker) partitionChanged(p topic.Partition, s *replica.PartitionState) {
	if b.tier != nil {
		b.tier.Manager.Changed(p)
	}
	b.coordinators.PartitionChanged(p, s)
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
