package replication

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// Followers copy the leader's log, and a follower that was killed catches up after its restart.
func TestFollowersCopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.CreateTopic("t", 1, 2, 3)
		client := c.FastClient()
		produce := func(n int) {
			t.Helper()
			for i := range n {
				c.Must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "record %d", i)}).FirstErr())
			}
		}
		produce(30) // acks=all: all three have them
		time.Sleep(2 * time.Second)
		want := func(end int64) {
			t.Helper()
			for node := int32(1); node <= 3; node++ {
				if got := c.LogEnd("t", node); got != end {
					t.Errorf("the log on %d ends at %d, want %d", node, got, end)
				}
			}
		}
		want(30)
		c.Node(3).Kill()
		c.Node(3).Start()
		produce(10)
		time.Sleep(2 * time.Second)
		want(40)
	})
}

// A replica whose partition directory was deleted is copied again from the beginning.
func TestWipedFollowerIsFilledAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.CreateTopic("t", 3, 1, 2)
		client := c.FastClient()
		for i := range 30 {
			c.Must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "record %d", i)}).FirstErr())
		}
		time.Sleep(90 * time.Second) // until the offsets are checkpointed
		c.Node(3).Kill()
		for _, name := range []string{"/data/t-0", "/data/replication-offset-checkpoint"} {
			if _, err := c.Node(3).Disk.Stat(name); err != nil {
				t.Fatal(err)
			}
		}
		c.Must(vfs.RemoveAll(c.Node(3).Disk, "/data/t-0"))
		time.Sleep(20 * time.Second) // until it is fenced
		c.Node(3).Start()
		time.Sleep(20 * time.Second)
		for node := int32(1); node <= 3; node++ {
			if start, end := c.LogStart("t", node), c.LogEnd("t", node); start != 0 || end != 30 {
				t.Errorf("the log on %d is from %d to %d, want 0 to 30", node, start, end)
			}
		}
		c.Node(3).Kill() // restart it once more, now that it has the directory
		c.Node(3).Start()
		time.Sleep(20 * time.Second)
		if start, end := c.LogStart("t", 3), c.LogEnd("t", 3); start != 0 || end != 30 {
			t.Errorf("after another kill the log is from %d to %d, want 0 to 30", start, end)
		}
	})
}

func TestMinISRIsTheClusters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters+" min.insync.replicas=2", 1, 2)
		c.StartWith(harness.ThreeVoters+" min.insync.replicas=1", 3)
		c.CreateFilled(3, 1, 2)
		c.Want("min.insync.replicas on a node whose file has another", c.DescribeConfig(3, 9092, kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas"), 2)
		c.SetConfig(kmsg.ConfigResourceTypeBroker, "", "min.insync.replicas", "3")
		c.Stop(2)
		time.Sleep(15 * time.Second)
		c.WantCode("acks=all with two in sync", c.ProduceBatch(3, 0), kerr.NotEnoughReplicas)
	})
}

func TestConsumerIsSentToItsRack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = harness.ThreeVoters + " replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector broker.rack="
		c.StartWith(file+"here", 1, 2)
		c.StartWith(file+"there", 3)
		c.CreateFilled(1, 2, 3)
		f := func(node int, rack string, want string) {
			c.Helper()
			req := harness.FetchRequest(harness.T0, 0)
			req.Rack = rack
			p := harness.Request[*kmsg.FetchResponse](c, node, 9092, 12, req).Topics[0].Partitions[0]
			c.Want(fmt.Sprintf("replica and records for rack %q at node %d", rack, node), fmt.Sprint(p.PreferredReadReplica, len(p.RecordBatches) > 0), want)
		}
		f(1, "there", "3 false")
		f(3, "there", "-1 true")
		f(1, "here", "-1 true")
		f(1, "nowhere", "-1 true")
	})
}

func TestSeveralFetchers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters+" num.replica.fetchers=2 "+harness.WithHTTP, 1, 2, 3)
		c.WantCode("creation", c.CreateSpread("t", 24, 3), nil)
		time.Sleep(time.Minute)
		const sessions = "kafka_server_fetchsessioncache_numincrementalfetchsessions"
		c.Want("sessions of two followers", c.Metric(1, sessions), 4)
		for _, p := range c.Topic(1, "t").Partitions {
			c.WantCode("acks=all", c.ProduceBatch(int(p.Leader), p.Partition), nil)
			c.Want("ISR", len(p.ISR), 3)
		}
	})
}
