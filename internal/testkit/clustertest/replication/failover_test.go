package replication

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// Records that the ISR has acknowledged survive a kill or a power loss of any node, including the leader. Another
// replica takes over, and the node rejoins the ISR after its restart.
func TestReplicasOutliveNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 2))
		c := harness.Start(t, 3, "min.insync.replicas=2")
		c.CreateTopic("t", 1, 2, 3)
		client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.RecordRetries(1000), kgo.UnknownTopicRetries(-1))
		var want []string
		produce := func(n int) {
			t.Helper()
			for range n {
				value := fmt.Sprintf("record %d", len(want))
				c.Must(client.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
				want = append(want, value)
			}
		}
		produce(5)
		for round := range 6 {
			id := round%3 + 1
			other := id%3 + 1
			c.AwaitISR(other, "t", 3, time.Minute)
			if round < 3 {
				c.Node(id).Kill()
			} else {
				c.Node(id).Crash(rng)
			}
			produce(5) // succeeds once the failure is detected
			c.AwaitISR(other, "t", 2, time.Minute)
			c.Node(id).Start()
		}
		c.AwaitISR(1, "t", 3, time.Minute)
		c.WantValues("t", want...)
		for node := int32(1); node <= 3; node++ {
			if got := c.LogEnd("t", node); got != int64(len(want)) {
				t.Errorf("the log on %d ends at %d, want %d", node, got, len(want))
			}
		}
	})
}

// After a leader change, acks=all resumes as soon as all replicas know the new leader. A follower does not wait for its
// current fetch of other partitions to end, and does not back off because it learned of the change before the leader.
func TestFollowersSwitchLeaderImmediately(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		orders := [][]int32{{2, 3, 1}, {3, 1, 2}, {1, 2, 3}}
		for _, order := range orders {
			c.CreateTopic(fmt.Sprint("idle", order[0]), order...)
		}
		c.CreateTopic("t", 1, 2, 3)
		for _, order := range slices.Repeat(orders, 3) {
			time.Sleep(1100 * time.Millisecond)
			c.Must(errors.Join(c.Reassign(1, "t", order), c.ElectPreferred(1, "t")))
			time.Sleep(250 * time.Millisecond) // raft tells the other voters of a commit within 100 ms
			began := time.Now()
			c.Produce("t", "x")
			if time.Since(began) > 50*time.Millisecond {
				t.Errorf("led by %d: acknowledged after %v", order[0], time.Since(began))
			}
		}
	})
}

func TestAllNodesAreKilled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = harness.ThreeVoters + " min.insync.replicas=2"
		c.StartWith(file, 1, 2, 3)
		c.CreateFilled(1, 2, 3)
		c.WantCode("produce", c.ProduceBatch(1, 0), nil)
		c.Kill(1, 2, 3)
		c.StartWith(file, 1, 2, 3)
		for node := 1; node <= 3; node++ {
			c.Want(fmt.Sprint("batches on node ", node), len(c.Batches(node, harness.T0)), 4)
		}
	})
}

func TestCleanShutdownKeepsEligibility(t *testing.T) {
	t.Parallel()
	for _, removed := range []bool{false, true} {
		t.Run(fmt.Sprint("log removed ", removed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, "min.insync.replicas=2")
				first, last := c.AddBroker(), c.AddBroker()
				c.CreateTopic("t", 4, 5)
				c.Produce("t", "kept")
				first.Stop()
				last.Stop()
				want := int32(4)
				if removed {
					want = -1
					if vfs.RemoveAll(first.Disk, "/data/t-0") != nil {
						t.Fatal("cannot remove the log")
					}
				}
				first.Start()
				time.Sleep(time.Second)
				c.AwaitLeader(1, "t", want, 0)
				last.Start()
				c.AwaitISR(1, "t", 2, 5*time.Second)
				c.WantValues("t", "kept")
			})
		})
	}
}

// Two brokers run under a dedicated controller. The one that lost power is not elected while the other one is eligible.
func TestUncleanReplicaWaitsForEligibleOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = "controller.quorum.voters=3@n3:9093 min.insync.replicas=2"
		start := func(id int) {
			c.StartWith(file+harness.BrokerOnly, id)
		}
		c.StartWith(file+harness.ControllerOnly, 3)
		start(1)
		start(2)
		c.CreateFilled(1, 2)
		c.Stop(2)
		c.Node(1).Crash(nil)
		time.Sleep(15 * time.Second)
		start(1)
		c.Want("the leader while only the unclean replica runs", c.FirstPartition(1, "t").Leader, -1)
		start(2)
		c.Want("the leader", c.FirstPartition(1, "t").Leader, 2)
		c.Want("batches", len(c.Batches(1, harness.T0)), 3)
	})
}

// The preferred replica becomes the leader again on request, and also automatically after the imbalance check.
func TestPreferredLeaders(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "leader.imbalance.check.interval.seconds=60")
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "a")
		restart := func() {
			t.Helper()
			c.Node(1).Stop()
			c.AwaitISR(2, "t", 2, time.Minute)
			c.Produce("t", "b")
			c.Node(1).Start()
			c.AwaitISR(2, "t", 3, time.Minute)
			if leader := c.FirstPartition(2, "t").Leader; leader == 1 {
				t.Error("node 1 became the leader as soon as it was in sync, without an election")
			}
		}
		restart()
		if err := c.ElectPreferred(3, "t"); err != nil {
			t.Error(err)
		}
		c.AwaitLeader(2, "t", 1, time.Second)
		if err := c.ElectPreferred(2, "t"); err != kerr.ElectionNotNeeded {
			t.Error(err)
		}
		restart()
		c.AwaitLeader(2, "t", 1, 2*time.Minute)
		c.WantValues("t", "a", "b", "b")
	})
}

// If only a dead node has all records, the partition has no leader until unclean election is enabled. Then another
// replica leads, the records that it lacks are lost, and the old leader truncates them when it returns.
func TestUncleanElection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.CreateTopic("t", 1, 2)
		c.Produce("t", "a")
		c.Node(2).Stop()
		c.AwaitISR(3, "t", 1, time.Minute)
		c.Produce("t", "b", "c")
		c.Node(1).Kill()
		c.Node(2).Start()
		c.AwaitLeader(3, "t", -1, time.Minute)
		c.WantCode("enabling unclean election", c.AlterConfig(3, 9092, kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true"), nil)
		for _, node := range []int{2, 3} { // a client may get its metadata from either node
			c.AwaitLeader(node, "t", 2, 200*time.Millisecond) // much less than the interval of the controller's periodic tasks
		}
		c.WantValues("t", "a")
		c.Produce("t", "d")
		c.Node(1).Start()
		c.AwaitISR(3, "t", 2, time.Minute)
		c.WantValues("t", "a", "d")
		for _, node := range []int32{1, 2} {
			if got := c.LogEnd("t", node); got != 2+2*topic.OffsetMargin {
				t.Errorf("the log on %d ends at %d, want 2 and two margins", node, got)
			}
		}
	})
}
