package clustertest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// __remote_log_metadata is created on first use and grows with the cluster. Its records reach every broker, through
// leader changes and restarts.
func TestRemoteLogMetadataFollowsTheCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const name = topic.RemoteLogMetadata
		c := startCluster(t, 2, "gregor.tier=file:///tier rlmm.config.remote.log.metadata.topic.num.partitions=1")
		c.Must(tryCreate(t.Context(), c.client(), assigned("t", 1, 2)))
		c.awaitTopic("t", 1, 2)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "segment.ms", "1000")
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
		tieredEnd := func(node int) int64 {
			req := kmsg.NewPtrListOffsetsRequest()
			req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -5}}}}
			return request[*kmsg.ListOffsetsResponse](c, node, 9092, 9, req).Topics[0].Partitions[0].Offset
		}
		roll := func() {
			c.produce("t", "a")
			time.Sleep(5 * time.Second)
		}
		roll()
		roll()
		c.want("the tiered end", tieredEnd(1), int64(0))
		c.want("the replicas", len(c.partition(1, name).Replicas), 2)
		c.want("retention.ms", c.describeConfig(1, 9092, kmsg.ConfigResourceTypeTopic, name, "retention.ms"), "-1")

		c.addBroker()
		c.awaitISR(1, name, 3, 10*time.Second)
		if h, err := c.operator(1).Health(t.Context()); err != nil || slices.ContainsFunc(h.Warnings, func(w string) bool { return strings.Contains(w, name) }) {
			t.Errorf("health: %+v and %v", h, err)
		}
		if _, err := c.operator(1).PlanDrain(t.Context(), 3); err != nil {
			t.Errorf("draining one of three brokers: %v", err)
		}
		if results, err := kadm.NewClient(c.client()).CreatePartitions(t.Context(), 1, name); err != nil || !errors.Is(results.Error(), kerr.InvalidPartitions) {
			t.Errorf("adding a partition: %v and %v", results.Error(), err)
		}

		// Broker 2 becomes the leader of t, and broker 3 that of the metadata.
		c.Must(c.reassign(1, name, []int32{3, 1, 2}))
		c.Must(c.reassign(1, "t", []int32{2, 1}))
		c.Must(errors.Join(c.electPreferred(1, name), c.electPreferred(1, "t")))
		c.awaitLeader(2, "t", 2, 10*time.Second)
		roll()
		c.want("the new leader's tiered end", tieredEnd(2), int64(1))
		c.Node(3).Stop()
		roll()
		c.want("the tiered end after a failover of the metadata", tieredEnd(2), int64(2))

		c.Node(1).Stop()
		c.Start(1)
		c.awaitISR(2, "t", 2, time.Minute)
		c.Must(c.reassign(2, "t", []int32{1}))
		c.awaitLeader(1, "t", 1, 10*time.Second)
		time.Sleep(5 * time.Second)
		c.want("the tiered end after a restart", tieredEnd(1), int64(2))
	})
}

// A topic that was created on one broker gets three replicas and min.insync.replicas=2, unless the plugin's keys limit them.
func TestRemoteLogMetadataGrowsFromOneBroker(t *testing.T) {
	t.Parallel()
	const name, prefix = topic.RemoteLogMetadata, " rlmm.config.remote.log.metadata.topic."
	for limit, want := range map[string]string{"": "3 2", prefix + "replication.factor=1": "1 1", prefix + "min.isr=1": "3 1"} {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t)
			state := func() string {
				return fmt.Sprint(len(c.partition(1, name).Replicas), " ", c.describeConfig(1, 9092, kmsg.ConfigResourceTypeTopic, name, "min.insync.replicas"))
			}
			settings := "controller.quorum.voters=1@n1:9093 gregor.tier=file:///tier" + prefix + "num.partitions=1" + limit
			c.start(settings, 1)
			c.Must(tryCreate(t.Context(), c.client(), tieredTopic("t", 1)))
			c.awaitTopic(name, 1)
			c.want("replicas and min.insync.replicas with one broker"+limit, state(), "1 1")
			c.start(settings+brokerOnly, 2, 3)
			c.want("replicas and min.insync.replicas with three brokers"+limit, state(), want)
		})
	}
}
