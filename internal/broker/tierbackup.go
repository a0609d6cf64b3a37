package broker

import (
	"context"
	"errors"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
	"github.com/gregor-kafka/gregor/internal/web"
)

// finalBackupTimeout limits the backup during a clean shutdown.
const finalBackupTimeout = time.Second

// checkRestoredDirs rejects a log directory from gregor tier restore that is incomplete or does not fit the tier.
func (b *Broker) checkRestoredDirs(_ context.Context, c *config.Broker) error {
	var location string
	if c.Tier() != nil {
		location = c.Tier().Location()
	}
	return checkpoint.CheckRestored(b.fs, metadataDir(c), location)
}

// startBackup starts the backup of the metadata and group offsets, if the broker has a tier. It is the last step of the
// startup, so that the final backup comes before the broker gives up its coordinators.
func (b *Broker) startBackup(_ context.Context, c *config.Broker) error {
	interval := c.Milliseconds("gregor.tier.backup.interval.ms")
	if b.tier == nil || interval == 0 {
		return nil
	}
	w := backup.NewWriter(backup.Options{
		Storage: b.tier.storage, NodeID: b.logs.NodeID(), Interval: interval, Now: b.env.Now, Logger: b.logger,
		Image: b.quorum.Image, Groups: b.groups.Backup, Positions: b.logPositions, Config: b.settings.now,
		Permitted: b.backupPermitted, Current: func() bool { return b.standing().Current },
		Moved: func(err error) bool {
			return errors.Is(err, coordinator.ErrNotCoordinator) || errors.Is(err, coordinator.ErrLoading)
		},
	})
	b.tier.backup.Store(w)
	b.web.Collect(web.TierBackup(w.Age))
	b.onStop("final backup", func(ctx context.Context) error {
		if w.Failure() != nil || b.tier.gate.Permits(owner.Destroy) != nil {
			return nil // the shutdown should not wait for a tier that is failing or frozen
		}
		ctx, cancel := context.WithTimeout(ctx, finalBackupTimeout)
		defer cancel()
		if _, err := w.Write(ctx, true); err != nil {
			b.logger.Warn("cannot update the backup in the tier during the shutdown", "err", err)
		}
		return nil
	})
	b.background("backup", w.Run)
	return nil
}

// backupPermitted returns an error while a backup from this broker could replace a better one.
func (b *Broker) backupPermitted(ctx context.Context) error {
	if b.metadataOutdated() {
		return errors.New("the metadata has gone back, so the previous backup is kept; the backup resumes when that is resolved (docs/recovery.md#restored-metadata)")
	}
	return b.tier.gate.Await(ctx, owner.Destroy)
}

// backupProblems reports a backup that has been failing for a while.
func (b *Broker) backupProblems() []string {
	if w := b.tier.backup.Load(); w != nil {
		return w.Problems()
	}
	return nil
}

// logPositions yields the offsets of this broker's replicas.
func (b *Broker) logPositions(yield func(backup.Position) bool) {
	for p, log := range b.logs.Logs() {
		o := log.Offsets()
		at := backup.Position{TopicID: backup.ID(log.TopicID()), Partition: p.Partition, LogStart: o.LogStart, HighWatermark: o.HighWatermark, Tiered: log.Tiered()}
		if at.Tiered {
			at.Uploaded = max(log.TieredEnd()+1, o.LocalStart())
		}
		if b.coordinators[p.Topic] == nil && o.HighWatermark > 0 && !yield(at) {
			return
		}
	}
}
