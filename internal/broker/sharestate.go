package broker

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// makeShareStates creates the share coordinator and its client.
func (b *Broker) makeShareStates(c *config.Broker) {
	b.shareCoordinator = sharestate.New(sharestate.Options{
		Log: &coordinatorLog{
			replicas:   b.replicas,
			timeout:    func() time.Duration { return c.Milliseconds("share.coordinator.write.timeout.ms") },
			loadBuffer: func() int { return loadBufferBytes(c, "share.coordinator.load.buffer.size", b.env.Memory()) },
			loads:      &b.pools.coordinatorLoads,
		},
		Partitions:           b.partitionCount(topic.ShareGroupState),
		MaxBatch:             b.maxMessageBytes(topic.ShareGroupState),
		Codec:                record.Codec(c.Int("share.coordinator.state.topic.compression.codec")),
		Metadata:             b.quorum.Image,
		Prune:                b.pruneShareStates,
		UpdatesPerSnapshot:   c.Int("share.coordinator.snapshot.update.records.per.snapshot"),
		PruneInterval:        c.Milliseconds("share.coordinator.state.topic.prune.interval.ms"),
		ColdSnapshotInterval: c.Milliseconds("share.coordinator.cold.partition.snapshot.interval.ms"),
		Logger:               b.logger,
	})
	b.topicCreator = rpc.NewTopicCreator(b.controller, rpc.ControllerWait(b.mode.Clustered()), b.logger)
	b.shareStates = rpc.NewShareStates(rpc.ShareStatesOptions{
		NodeID: b.logs.NodeID(), Local: b.shareCoordinator, Remote: b.peers, Metadata: b.quorum.Image, Changed: b.peers.Changed,
		CreateTopic: func(ctx context.Context) error {
			return b.topicCreator.Create(ctx, topic.ShareGroupState, func() controller.NewTopic {
				return api.NewTopic(b.settings.now(), b.quorum.Image(), topic.ShareGroupState)
			})
		},
		RetryFor: c.Milliseconds("request.timeout.ms"),
	})
	b.onStop("share coordinator", func(context.Context) error {
		b.shareStates.Close()
		b.shareCoordinator.Close()
		return nil
	})
}

// pruneShareStates deletes the records before offset from a partition of __share_group_state. It syncs the log first,
// because otherwise a power failure could keep the deletion and lose the snapshots that replace those records.
func (b *Broker) pruneShareStates(ctx context.Context, index int32, offset int64) error {
	partition, err := b.replicas.Partition(topic.Partition{Topic: topic.ShareGroupState, Partition: index})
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
