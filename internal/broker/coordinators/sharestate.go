package coordinators

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// makeShareStates creates the share coordinator and its client.
func (cs *Set) makeShareStates(c *config.Broker) {
	cs.ShareCoordinator = sharestate.New(sharestate.Options{
		Log: &coordinatorLog{
			replicas: cs.opts.Replicas,
			timeout:  func() time.Duration { return c.Milliseconds("share.coordinator.write.timeout.ms") },
			loadBuffer: func() int {
				return budget.LoadBufferBytes(c, "share.coordinator.load.buffer.size", cs.opts.Pools.Heap())
			},
			loads: &cs.opts.Pools.CoordinatorLoads,
		},
		Partitions:           cs.partitionCount(topic.ShareGroupState),
		MaxBatch:             cs.maxMessageBytes(topic.ShareGroupState),
		Codec:                record.Codec(c.Int("share.coordinator.state.topic.compression.codec")),
		Metadata:             cs.opts.Quorum.Image,
		Prune:                cs.pruneShareStates,
		UpdatesPerSnapshot:   c.Int("share.coordinator.snapshot.update.records.per.snapshot"),
		PruneInterval:        c.Milliseconds("share.coordinator.state.topic.prune.interval.ms"),
		ColdSnapshotInterval: c.Milliseconds("share.coordinator.cold.partition.snapshot.interval.ms"),
		Logger:               cs.opts.Logger,
		Memory:               cs.opts.Pools.State.Account(statebudget.ShareState),
	})
	cs.ShareStates = rpc.NewShareStates(rpc.ShareStatesOptions{
		NodeID: cs.opts.NodeID, Local: cs.ShareCoordinator, Remote: cs.opts.Peers, Metadata: cs.opts.Quorum.Image, Changed: cs.opts.Peers.Changed,
		CreateTopic: func(ctx context.Context) error {
			return cs.opts.TopicCreator.Create(ctx, topic.ShareGroupState, func() controller.NewTopic {
				return api.NewTopic(cs.opts.Settings.Now(), cs.opts.Quorum.Image(), topic.ShareGroupState)
			})
		},
		RetryFor: c.Milliseconds("request.timeout.ms"),
	})
	cs.opts.Started.OnStop("share coordinator", func(context.Context) error {
		cs.ShareStates.Close()
		cs.ShareCoordinator.Close()
		return nil
	})
}

// pruneShareStates deletes the records before offset from a partition of __share_group_state. It syncs the log first,
// because otherwise a power failure could keep the deletion and lose the snapshots that replace those records.
func (cs *Set) pruneShareStates(ctx context.Context, index int32, offset int64) error {
	partition, err := cs.opts.Replicas.Partition(topic.Partition{Topic: topic.ShareGroupState, Partition: index})
	if err != nil {
		return err
	}
	log, err := partition.Log()
	if err != nil || offset <= log.Offsets().LogStart {
		return err
	}
	if err := log.FlushTo(log.Offsets().HighWatermark); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	_, err = partition.BeginDeleteRecords(offset)
	return err
}

// makeShares creates the manager of share sessions and share partitions.
func (cs *Set) makeShares(c *config.Broker) {
	cs.Shares = share.NewManager(share.Options{
		Source: cs.shareSource, States: cs.ShareStates, DeadLetters: cs.DeadLetters, Metadata: cs.opts.Quorum.Image, Now: cs.opts.Env.Now, Logger: cs.opts.Logger,
		Repairs:     &cs.ShareStates.RepairLog,
		Memory:      cs.opts.Pools.State.Account(statebudget.ShareState),
		MaxSessions: c.Int("group.share.max.share.sessions"),
		Settings: func(img *metadata.Image, group string) share.Settings {
			return cs.opts.Settings.Now().ShareDelivery(img.Configs(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: group}))
		},
	})
	cs.opts.Started.OnStop("share partitions", func(context.Context) error {
		cs.Shares.Close()
		return nil
	})
	if !cs.opts.ReadOnly {
		cs.opts.Started.Background("dead letters", cs.Shares.ResumeLetters)
	}
}

// shareSource implements share.Options.Source.
func (cs *Set) shareSource(id share.ID) (share.Source, error) {
	if t := cs.opts.Replicas.TopicByID(id.TopicID); t != nil {
		if p := t.Partition(id.Partition); p != nil {
			return p, nil
		}
	}
	return nil, cs.opts.Replicas.MissingID(id.TopicID, id.Partition)
}
