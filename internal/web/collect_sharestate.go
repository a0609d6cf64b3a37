package web

import (
	"context"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	shareStateWrites = histogram("gregor_share_coordinator_write_seconds",
		"Time to write a change of one share partition to __share_group_state, including replication.")
	shareStateShards = gauge("gregor_share_coordinator_partitions",
		"Partitions of __share_group_state that this broker leads and has loaded."+ifCurrent)
	shareStateKeys = gauge("gregor_share_coordinator_share_partitions",
		"Share partitions whose state this broker coordinates."+ifCurrent)
	shareStatePruned = gauge("kafka_server_share_coordinator_metrics_last_pruned_offset",
		"Offset before which this broker has last deleted the records of a partition of __share_group_state."+ifCurrent, "partition")
)

// ShareCoordinator collects the metrics of the share coordinator.
func ShareCoordinator(c *sharestate.Coordinator, current MetadataCurrent) Collector {
	return func(w *metrics.Writer) {
		w.Begin(shareStateWrites)
		w.Histogram(&c.WriteTimes)
		if !current() {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), coordinatorTimeout)
		defer cancel()
		shards, keys := c.Stats(ctx), 0
		w.Begin(shareStatePruned)
		for _, s := range shards {
			keys += s.SharePartitions
			if s.PrunedOffset > 0 {
				w.Int(s.PrunedOffset, strconv.Itoa(int(s.Partition)))
			}
		}
		w.Single(shareStateShards, int64(len(shards)))
		w.Single(shareStateKeys, int64(keys))
	}
}
