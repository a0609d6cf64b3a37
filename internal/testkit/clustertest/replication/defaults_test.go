package replication

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// wantReplication compares the number of replicas and the min.insync.replicas that node 1 reports for a topic.
func wantReplication(c *harness.TestCluster, name string, replicas, minISR int) {
	c.Helper()
	c.Want("replicas of "+name, len(c.FirstPartition(1, name).Replicas), replicas)
	c.Want("min.insync.replicas of "+name,
		c.DescribeConfig(1, 9092, kmsg.ConfigResourceTypeTopic, name, "min.insync.replicas"), minISR)
}

func TestThreeNodesKeepThreeCopies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.SmallInternalTopics)
		client := c.FastClient(kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1))
		c.Must(client.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: []byte("a")}).FirstErr())
		useCoordinators(c)
		for _, name := range []string{"t", topic.ConsumerOffsets, topic.TransactionState} {
			wantReplication(c, name, 3, 2)
		}
		leader := int(c.FirstPartition(1, "t").Leader)
		c.Kill(leader)
		c.Node(leader).ReplaceDisk()
		c.AwaitISR(leader%3+1, "t", 2, time.Minute)
		c.Produce("t", "b")
		c.WantValues("t", "a", "b")
	})
}

// The default is stored on the topic, but tools that compare or copy a topic's own configs must not see it there.
func TestDefaultMinISRIsDescribedAsADefault(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		req := harness.CreateRequest(kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: -1, ReplicationFactor: -1})
		created := harness.Request[*kmsg.CreateTopicsResponse](c, 1, 9092, 7, req).Topics[0]
		got := fmt.Sprint(created.ReplicationFactor)
		for _, config := range created.Configs {
			if config.Name == "min.insync.replicas" {
				got += fmt.Sprint(" ", *config.Value, " ", kmsg.ConfigSource(config.Source))
			}
		}
		c.Want("replicas, minimum and its source", got, "3 2 DEFAULT_CONFIG")
		c.Want("the broker's default",
			c.DescribeConfig(1, 9092, kmsg.ConfigResourceTypeBroker, "1", "default.replication.factor"), 3)
		c.AwaitTopic("t", 1, 2, 3)
		overrides, err := c.Operator(1).TopicOverrides(c.Context(), "t")
		c.Must(err)
		c.Want("configs of the topic", len(overrides["t"]), 0)
	})
}

func TestLeaderOfThreeDoesNotAcknowledgeAlone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 1, "")
		c.Stop(3)
		c.AwaitFenced(1, 3, true, time.Minute)
		c.WantCode("creation", c.CreateSpread("t", 1, -1), nil)
		wantReplication(c, "t", 3, 2)
		c.WantCode("acks=all with two in sync", c.ProduceBatch(int(c.FirstPartition(1, "t").Leader), 0), nil)
		c.Stop(2)
		c.AwaitISR(1, "t", 1, time.Minute)
		c.WantCode("acks=all with one in sync", c.ProduceBatch(1, 0), kerr.NotEnoughReplicas)
	})
}

func TestBrokersFilesSetTheDefaultsOfDedicatedControllers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 1, "default.replication.factor=2 min.insync.replicas=2")
		c.WantCode("creation", c.CreateSpread("t", 1, -1), nil)
		wantReplication(c, "t", 2, 2)
	})
}

func TestEditedFilesChangeMinISR(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters+" min.insync.replicas=1", 1, 2, 3)
		c.CreateTopic("t", 1, 2)
		c.CreateTopic("three", 1, 2, 3)
		wantReplication(c, "three", 3, 1)
		roll := func(settings string) {
			for id := 1; id <= 3; id++ {
				c.Stop(id)
				c.StartWith(harness.ThreeVoters+settings, id)
			}
		}
		roll(" min.insync.replicas=2")
		wantReplication(c, "t", 2, 2)
		roll("")
		wantReplication(c, "t", 2, 1)
		wantReplication(c, "three", 3, 2)

		c.SetConfig(kmsg.ConfigResourceTypeBroker, "", "min.insync.replicas", "1")
		roll(" min.insync.replicas=3")
		wantReplication(c, "three", 3, 1)
		if len(c.Logged(0, "the cluster-wide value overrides it")) == 0 {
			t.Error("no node has logged that its file has no effect")
		}
	})
}

func TestSingleNodeGrowsIntoTheDefaults(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const voter = "controller.quorum.voters=1@n1:9093 " + harness.SmallInternalTopics
		c := harness.Start(t, 1, harness.SmallInternalTopics)
		c.WantCode("creation", c.CreateSpread("t", 1, -1), nil)
		useCoordinators(c)
		c.Produce("t", "a")
		c.Stop(1)
		c.StartWith(voter, 1)
		c.StartWith(voter+harness.BrokerOnly, 2)
		wantReplication(c, "t", 2, 1)
		c.StartWith(voter+harness.BrokerOnly, 3)
		for _, name := range []string{"t", topic.ConsumerOffsets, topic.TransactionState} {
			wantReplication(c, name, 3, 2)
		}
		c.WantValues("t", "a")
		health, err := c.Operator(1).Health(c.Context())
		c.Must(err)
		c.Want("warnings, such as that about eligible leader replicas", health.Warnings, "[]")
	})
}

// Writes continue while the only replica of a partition is copied, whatever its minimum will be afterwards.
func TestAddingReplicasDoNotRaiseTheMinimum(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 1, "min.insync.replicas=2")
		c.CreateFilled(1)
		c.Stop(2, 3) // so that the copy does not end
		c.Must(c.Reassign(1, "t", []int32{1, 2, 3}))
		time.Sleep(time.Second)
		c.WantCode("acks=all during the copy", c.ProduceBatch(1, 0), nil)
		c.Start(2, 3)
		c.AwaitReassigned(1, time.Minute)
		c.Stop(2, 3)
		c.AwaitISR(1, "t", 1, time.Minute)
		c.WantCode("acks=all after the copy", c.ProduceBatch(1, 0), kerr.NotEnoughReplicas)
	})
}
