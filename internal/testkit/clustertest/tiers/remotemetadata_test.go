package tiers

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

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// __remote_log_metadata is created on first use and grows with the cluster. Its records reach every broker, through
// leader changes and restarts.
func TestRemoteLogMetadataFollowsTheCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const name = topic.RemoteLogMetadata
		c := harness.Start(t, 2, "gregor.tier=file:///tier rlmm.config.remote.log.metadata.topic.num.partitions=1")
		c.Must(harness.TryCreate(t.Context(), c.FastClient(), harness.Assigned("t", 1, 2)))
		c.AwaitTopic("t", 1, 2)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "segment.ms", "1000")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
		tieredEnd := func(node int) int64 {
			req := kmsg.NewPtrListOffsetsRequest()
			req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -5}}}}
			return harness.Request[*kmsg.ListOffsetsResponse](c, node, 9092, 9, req).Topics[0].Partitions[0].Offset
		}
		roll := func() {
			c.Produce("t", "a")
			time.Sleep(5 * time.Second)
		}
		roll()
		roll()
		c.Want("the tiered end", tieredEnd(1), int64(0))
		c.Want("the replicas", len(c.FirstPartition(1, name).Replicas), 2)
		c.Want("retention.ms", c.DescribeConfig(1, 9092, kmsg.ConfigResourceTypeTopic, name, "retention.ms"), "-1")

		c.AddBroker()
		c.AwaitISR(1, name, 3, 10*time.Second)
		time.Sleep(2 * time.Second) // until the controller's next check
		c.Want("the minimum", c.DescribeConfig(1, 9092, kmsg.ConfigResourceTypeTopic, name, "min.insync.replicas"), 2)
		if h, err := c.Operator(1).Health(t.Context()); err != nil || slices.ContainsFunc(h.Warnings, func(w string) bool { return strings.Contains(w, name) }) {
			t.Errorf("health: %+v and %v", h, err)
		}
		if _, err := c.Operator(1).PlanDrain(t.Context(), 3); err != nil {
			t.Errorf("draining one of three brokers: %v", err)
		}
		if results, err := kadm.NewClient(c.FastClient()).CreatePartitions(t.Context(), 1, name); err != nil || !errors.Is(results.Error(), kerr.InvalidPartitions) {
			t.Errorf("adding a partition: %v and %v", results.Error(), err)
		}

		// Broker 2 becomes the leader of t, and broker 3 that of the metadata.
		c.Must(c.Reassign(1, name, []int32{3, 1, 2}))
		c.Must(c.Reassign(1, "t", []int32{2, 1}))
		c.Must(errors.Join(c.ElectPreferred(1, name), c.ElectPreferred(1, "t")))
		c.AwaitLeader(2, "t", 2, 10*time.Second)
		roll()
		c.Want("the new leader's tiered end", tieredEnd(2), int64(1))
		c.Node(3).Stop()
		roll()
		c.Want("the tiered end after a failover of the metadata", tieredEnd(2), int64(2))

		c.Node(1).Stop()
		c.Start(1)
		c.AwaitISR(2, "t", 2, time.Minute)
		c.Must(c.Reassign(2, "t", []int32{1}))
		c.AwaitLeader(1, "t", 1, 10*time.Second)
		time.Sleep(5 * time.Second)
		c.Want("the tiered end after a restart", tieredEnd(1), int64(2))
	})
}

// A topic that was created on one broker gets three replicas and min.insync.replicas=2, unless the plugin's keys limit them.
func TestRemoteLogMetadataGrowsFromOneBroker(t *testing.T) {
	t.Parallel()
	const name, prefix = topic.RemoteLogMetadata, " rlmm.config.remote.log.metadata.topic."
	for limit, want := range map[string]string{"": "3 2", prefix + "replication.factor=1": "1 1", prefix + "min.isr=1": "3 1"} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			state := func() string {
				return fmt.Sprint(len(c.FirstPartition(1, name).Replicas), " ", c.DescribeConfig(1, 9092, kmsg.ConfigResourceTypeTopic, name, "min.insync.replicas"))
			}
			settings := "controller.quorum.voters=1@n1:9093 gregor.tier=file:///tier" + prefix + "num.partitions=1" + limit
			c.StartWith(settings, 1)
			c.Must(harness.TryCreate(t.Context(), c.FastClient(), harness.TieredTopic("t", 1)))
			c.AwaitTopic(name, 1)
			c.Want("replicas and min.insync.replicas with one broker"+limit, state(), "1 1")
			c.StartWith(settings+harness.BrokerOnly, 2, 3)
			c.Want("replicas and min.insync.replicas with three brokers"+limit, state(), want)
		})
	}
}
