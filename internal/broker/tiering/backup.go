package tiering

import (
	"context"
	"errors"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
	"github.com/gregor-kafka/gregor/internal/web"
)

// finalBackupTimeout limits the backup during a clean shutdown.
const finalBackupTimeout = time.Second

// BackUpSchemas adds the schema registry to the backup. It must be called before StartBackup.
func (ts *Tier) BackUpSchemas(source backup.SchemaSource) {
	if ts != nil {
		ts.schemas = source
	}
}

// HasRival reports whether the tier shows that the cluster was rolled back, copied or replaced.
func (ts *Tier) HasRival() bool { return ts != nil && owner.HasRival(ts.Gate.Permits(owner.Upload)) }

// MayHaveRival is like HasRival, but is also true while this broker's metadata may only be late.
func (ts *Tier) MayHaveRival() bool {
	return ts != nil && owner.MayHaveRival(ts.Gate.Permits(owner.Upload))
}

// StartBackup starts the backup of the metadata and group offsets, if the broker has a tier. It is the last step of the
// startup, so that the final backup comes before the broker gives up its coordinators.
func (ts *Tier) StartBackup(_ context.Context, c *config.Broker) error {
	interval := c.Milliseconds("gregor.tier.backup.interval.ms")
	if ts == nil || ts.readOnly || interval == 0 {
		return nil
	}
	w := backup.NewWriter(backup.Options{
		Storage: ts.Storage, NodeID: ts.opts.Logs.NodeID(), Interval: interval, Now: ts.opts.Env.Now, Logger: ts.opts.Logger,
		Image: ts.opts.Quorum.Image, Groups: ts.coordinators.Groups.Backup, Positions: ts.logPositions, Config: ts.opts.Settings.Now, Schemas: ts.schemas,
		Permitted: ts.backupPermitted, Current: func() bool { return ts.opts.Standing().Current },
		Moved: func(err error) bool {
			return errors.Is(err, coordinator.ErrNotCoordinator) || errors.Is(err, coordinator.ErrLoading)
		},
	})
	ts.backup.Store(w)
	ts.opts.Web.Collect(web.TierBackup(w.Age))
	ts.opts.Started.OnStop("final backup", func(ctx context.Context) error {
		if w.Failure() != nil || ts.Gate.Permits(owner.Destroy) != nil {
			return nil // the shutdown should not wait for a tier that is failing or frozen
		}
		ctx, cancel := context.WithTimeout(ctx, finalBackupTimeout)
		defer cancel()
		if _, err := w.Write(ctx, true); err != nil {
			ts.opts.Logger.Warn("cannot update the backup in the tier during the shutdown", "err", err)
		}
		return nil
	})
	ts.opts.Started.Background("backup", w.Run)
	return nil
}

// backupPermitted returns an error while a backup from this broker could replace a better one.
func (ts *Tier) backupPermitted(ctx context.Context) error {
	if ts.opts.Holds.Stops(hold.ReplaceBackup, hold.AnyTopic) {
		return errors.New("the metadata has gone back, so the previous backup is kept; the backup resumes when that is resolved (docs/recovery.md#restored-metadata)")
	}
	return ts.Gate.Await(ctx, owner.Destroy)
}

// backupProblems reports a backup that has been failing for a while.
func (ts *Tier) backupProblems() []problem.Problem {
	if w := ts.backup.Load(); w != nil {
		return w.Problems()
	}
	return nil
}

// logPositions yields the offsets of this broker's replicas.
func (ts *Tier) logPositions(yield func(backup.Position) bool) {
	for p, log := range ts.opts.Logs.Logs() {
		o := log.Offsets()
		at := backup.Position{TopicID: backup.ID(log.TopicID()), Partition: p.Partition, LogStart: o.LogStart, HighWatermark: o.HighWatermark, Tiered: log.Tiered()}
		if at.Tiered {
			at.Uploaded = max(log.TieredEnd()+1, o.LocalStart())
		}
		if !ts.coordinators.Owns(p.Topic) && o.HighWatermark > 0 && !yield(at) {
			return
		}
	}
}
