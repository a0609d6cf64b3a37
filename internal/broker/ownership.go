package broker

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/broker/dircheck"
	"github.com/gregor-kafka/gregor/internal/broker/quorumrecovery"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func (b *Broker) prepareRecovery(_ context.Context, c *config.Broker) error {
	return b.recovery.Prepare(c, quorumrecovery.Options{
		FS: b.fs, Mode: b.mode, Now: b.env.Now, Channels: b.channels, Rollback: &b.rollback, Logger: b.logger, Fail: b.fail,
		Running: b.running, Replicas: func() *replica.Manager { return b.replicas }, HasACLs: func() bool { return b.server.Load() != nil },
	})
}

func (b *Broker) completeRecovery(ctx context.Context, c *config.Broker) error {
	return b.recovery.Complete(ctx, quorumrecovery.Startup{
		Logs: b.logs, Dirs: b.dirs, Quorum: b.Quorum,
		Reread:   func(found logdir.Inspection) error { return b.checkOwnership(c, found) },
		Announce: func(problems func() []problem.Problem) { b.announce(c, problems) },
	})
}

// checkOwnership reads the metadata log and checks that this node may use the log directories. It runs before anything
// is written, except for a recovery that an operator has ordered.
func (b *Broker) checkOwnership(c *config.Broker, found logdir.Inspection) error {
	if err := b.recovery.ApplyOrder(found); err != nil {
		return err
	}
	var peers *quorum.Peers
	if b.mode.Clustered() {
		peers = b.member.QuorumPeers(c, &found, b.recovery.TakeOver())
		peers.AcceptLoss = dircheck.Permissions(c).AcceptLoss
	}
	q, err := quorum.Read(quorum.Options{
		FS: b.fs, Dir: c.MetadataLogDir(), NodeID: found.NodeID, ClusterID: found.ClusterID, Logger: b.logger,
		Now: b.env.Now, SnapshotBytes: snapshotBytes(c), FirstUsers: b.firstUsers.Records(),
		NewHistoryID: b.newHistoryID,
		WithELR:      []metadata.Record{controller.ClusterMinISRRecord(c.Int("min.insync.replicas"))},
		OnFailure:    b.recovery.QuorumFailed,
		OnBroken:     b.freeze, Peers: peers,
	})
	if err != nil {
		return err
	}
	b.quorum = q
	e, err := b.dirs.Prepare(c, found, q)
	if err != nil {
		return err
	}
	if b.mode.Clustered() {
		b.member.SetClusterID(found.ClusterID)
	}
	may := b.recovery.Permissions()
	if err := b.dirs.Check(c, e, may); err != nil {
		return err
	}
	if err := b.checkStoredProtection(c, found.NodeID); err != nil {
		return err
	}
	if b.dirs.Result.Refetches && !may.AcceptLoss {
		q.AwaitLostLog()
	}
	return nil
}

// snapshotBytes returns metadata.log.max.record.bytes.between.snapshots, or 0 if it is not set. Kafka's default of 20
// MiB is not used, because startup would have to replay that much.
func snapshotBytes(c *config.Broker) int64 {
	if !c.IsSet("metadata.log.max.record.bytes.between.snapshots") {
		return 0
	}
	return c.Long("metadata.log.max.record.bytes.between.snapshots")
}

// registeredDirs returns the log directories in a broker's registration.
func (b *Broker) registeredDirs(nodeID int32) []uuid.UUID {
	if r := b.quorum.Image().Broker(nodeID); r != nil {
		return slices.Clone(r.LogDirs)
	}
	return nil
}

// freeze records that a committed metadata change could not be applied. The broker keeps serving the last good
// metadata. No change is possible until the next startup, which reports the record.
func (b *Broker) freeze(err error) {
	b.frozen.Store(&err)
	b.logger.Error("metadata is frozen because a committed batch cannot be applied; serving the last good metadata until a restart", "err", err)
}
