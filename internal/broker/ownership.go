package broker

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// checkOwnership reads the metadata log and checks that this node may use the log directories. It runs before anything
// is written, except for a recovery that an operator has ordered.
func (b *Broker) checkOwnership(c *config.Broker, found logdir.Inspection) error {
	if err := b.recovery.applyOrder(found); err != nil {
		return err
	}
	q, err := quorum.Read(quorum.Options{
		FS: b.fs, Dir: metadataDir(c), NodeID: found.NodeID, ClusterID: found.ClusterID, Logger: b.logger,
		Now: b.env.Now, SnapshotBytes: snapshotBytes(c), FirstUsers: b.firstUserRecords(),
		NewHistoryID: b.newHistoryID,
		WithELR:      []metadata.Record{controller.ClusterMinISRRecord(c.Int("min.insync.replicas"))},
		OnFailure:    b.recovery.quorumFailed,
		OnBroken:     b.freeze, Peers: b.quorumPeers(c, &found),
	})
	if err != nil {
		return err
	}
	b.quorum = q
	e, err := b.ownershipInputs(c, found, q)
	if err != nil {
		return err
	}
	if q.Mode().Shared() {
		b.member.found = found
		if b.held, err = b.heldTopics(found.Dirs); err != nil {
			return err
		}
	}
	if b.mode.Clustered() {
		b.member.cluster.Store(&found.ClusterID)
	}
	return b.runOwnershipCheck(c, e)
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

// runOwnershipCheck runs ownership.Check, stores the result and logs its warnings.
func (b *Broker) runOwnershipCheck(c *config.Broker, e ownership.Inputs) error {
	if err := rejectUnusableTier(c, e.Image); err != nil {
		return err
	}
	may := permissions(c)
	may.TakeOver, may.AcceptLoss = b.recovery.takeOver, may.AcceptLoss || b.recovery.order != nil
	b.ownership = ownership.Check(e, may)
	for _, w := range b.ownership.Warnings {
		b.logger.Warn(w)
	}
	return b.ownership.Err()
}

// permissions returns the ownership checks that the operator has overridden.
func permissions(c *config.Broker) ownership.Permissions {
	return ownership.Permissions{
		TakeOver: c.Bool(takeOverKey), AcceptLoss: c.Bool("gregor.accept.metadata.loss"), RenameStrays: c.Bool("gregor.put.aside.strays"),
		LocalOnly: c.Bool("gregor.accept.remote.log.loss"),
	}
}

// configInputs returns the inputs of ownership.Check that come from the configuration.
func configInputs(c *config.Broker) ownership.Inputs {
	return ownership.Inputs{
		Roles: c.List("process.roles"), QuorumVoters: c.List("controller.quorum.voters"), BootstrapServers: c.List("controller.quorum.bootstrap.servers"),
		Tiering: c.Tier() != nil,
	}
}

// ownershipInputs collects the inputs of ownership.Check.
func (b *Broker) ownershipInputs(c *config.Broker, found logdir.Inspection, q *quorum.Quorum) (ownership.Inputs, error) {
	e := configInputs(c)
	e.Held, b.held = b.held, nil
	e.Mode, e.Logs, e.Metadata, e.Image = q.Mode(), found, q.Inspection(), q.Image()
	for _, d := range found.Dirs {
		if path, ok := metalog.Dir(b.fs, d.Path); ok && path != e.Metadata.Dir {
			e.OtherMetadata = append(e.OtherMetadata, path)
		}
	}
	if e.Metadata.Empty {
		e.Checkpointed = b.checkpointed(found.Dirs)
	}
	if !e.Tiering {
		b.gatherTiered(&e)
	}
	var err error
	e.Removed, err = q.RemovedTopics(ownership.UnknownTopics(e.Image, found.Dirs))
	_, e.Votes = q.VoterInfo(found.NodeID)
	e.Trimmed = q.Trimmed() // last, because the log may be trimmed at any moment
	return e, err
}

// gatherTiered looks for signs that the directories have been used with tiered storage.
func (b *Broker) gatherTiered(e *ownership.Inputs) {
	for _, d := range e.Logs.Dirs {
		cache := filepath.Join(d.Path, checkpoint.RemoteIndexCache)
		if _, err := b.fs.Stat(cache); err == nil {
			e.RemoteIndexCache = cache
		}
		var starts map[topic.Partition]int64
		for _, at := range d.Partitions {
			if !ownership.IsTiered(e.Image, at.Partition.Topic) {
				continue
			}
			if starts == nil { // loading reports a file that cannot be read
				starts, _ = checkpoint.ReadOffsets(b.fs, filepath.Join(d.Path, checkpoint.LogStartOffsets))
			}
			start, listed := starts[at.Partition]
			if base, _ := checkpoint.FirstSegment(b.fs, at.Path); listed && start < base {
				e.StartsBelowSegments = append(e.StartsBelowSegments, at.Partition)
			}
		}
	}
}

// checkpointed returns the checkpoint files that have entries, including corrupt files.
func (b *Broker) checkpointed(dirs []logdir.FoundDir) (list []ownership.Checkpointed) {
	for _, d := range dirs {
		for _, name := range []string{checkpoint.HighWatermarks, checkpoint.RecoveryPoints, checkpoint.LogStartOffsets} {
			path := filepath.Join(d.Path, name)
			entries, err := checkpoint.ReadOffsets(b.fs, path)
			if err != nil && !errors.Is(err, checkpoint.ErrCorrupt) {
				continue
			}
			for p := range entries {
				list = append(list, ownership.Checkpointed{Path: path, Partition: p})
				break
			}
		}
	}
	return list
}

// decidePartition returns what to do with a partition's directory during loading. If its topic ID has changed since the
// ownership check, the metadata log is searched for the removal of that topic.
func (b *Broker) decidePartition(at logdir.FoundPartition) logdir.Decision {
	d := b.ownership.Decide(at)
	if !at.Changed || d.Action != logdir.Skip {
		return d
	}
	removed, err := b.quorum.RemovedTopics(map[uuid.UUID]bool{at.TopicID: true})
	if err != nil {
		b.logger.Warn("cannot search the metadata log for a deleted topic", "id", at.TopicID, "err", err)
	}
	if removed[at.TopicID] {
		return ownership.Deleted(at)
	}
	return d
}

// deleteOutdatedLogs removes the logs that the cluster has removed from this broker while they were being loaded. The
// ownership check used an earlier image, and the replica manager knows only img, its first image, and later ones. Calls
// for later images do nothing.
func (b *Broker) deleteOutdatedLogs(img *metadata.Image) {
	checked, node := b.ownership.Image, b.logs.NodeID()
	if checked == nil {
		return
	}
	b.ownership.Image = nil
	var deleted []topic.Partition
	var errs []error
	for p := range b.logs.Logs() {
		switch {
		case !belongs(checked, node, p):
		case img.TopicByID(checked.Topic(p.Topic).ID) == nil:
			deleted = append(deleted, p)
		case !belongs(img, node, p):
			errs = append(errs, b.logs.SetAside(p, discard.Reassigned, "the partition was reassigned during startup"))
		}
	}
	if err := errors.Join(append(errs, b.logs.Delete(deleted...))...); err != nil {
		b.logger.Error("cannot delete partitions that were removed during startup", "err", err)
	}
}

// freeze records that a committed metadata change could not be applied. The broker keeps serving the last good
// metadata. No change is possible until the next startup, which reports the record.
func (b *Broker) freeze(err error) {
	b.frozen.Store(&err)
	b.logger.Error("metadata is frozen because a committed batch cannot be applied; serving the last good metadata until a restart", "err", err)
}
