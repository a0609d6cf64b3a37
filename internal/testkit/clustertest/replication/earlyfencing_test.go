package replication

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// A gateway between the controller and some brokers closes all connections, while replication continues.
func TestGatewayRestartFencesNoBroker(t *testing.T) {
	t.Parallel()
	const twoListeners = "listeners=IN://n{id}:9092,EX://n{id}:9094 inter.broker.listener.name=IN listener.security.protocol.map=IN:PLAINTEXT,EX:PLAINTEXT,C:PLAINTEXT"
	for name, test := range map[string]struct {
		settings string
		port     uint16
		replicas []int32
		affected []int
		outage   time.Duration
	}{
		"the leader":           {"", 9092, []int32{1, 2, 3}, []int{1}, 6 * time.Second},
		"a follower":           {"", 9092, []int32{1, 2, 3}, []int{2}, 6 * time.Second},
		"all brokers":          {"", 9092, []int32{1, 2, 3}, []int{1, 2, 3}, 6 * time.Second},
		"all replicas":         {"", 9092, []int32{1, 2}, []int{1, 2}, 6 * time.Second},
		"one of two listeners": {twoListeners, 9094, []int32{1}, []int{1}, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.StartDedicated(t, 1, test.settings)
				c.CreateTopic("t", test.replicas...)
				time.Sleep(3 * time.Second)
				gateway := harness.Firewall{C: c}
				for _, id := range test.affected {
					gateway.Block(id, test.port, memnet.Reject, 4)
					gateway.Block(4, 9093, memnet.Reject, id)
				}
				time.Sleep(test.outage)
				gateway.Clear()
				time.Sleep(3 * time.Second)
				c.Want("fencings", c.Fencings(), 0)

				c.KillNow(1)
				c.WantFencedAfter(3, 1, true, 0, 100*time.Millisecond)
			})
		})
	}
}

func TestNewControllerDoubtsItsProbes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 3, "")
		c.CreateTopic("t", 1, 2, 3)
		time.Sleep(3 * time.Second)
		gateway := harness.Firewall{C: c}
		for id := 1; id <= 3; id++ {
			gateway.Block(id, 9092, memnet.Reject, 4, 5, 6)
		}
		for range 4 {
			active := c.Node(int(c.ActiveController(1)))
			active.Kill()
			active.Start()
			time.Sleep(5 * time.Second)
		}
		c.Want("fencings", c.Fencings(), 0)
	})
}

// With min.insync.replicas=1, the last replica commits alone no sooner than it would in Kafka.
func TestEarlyFencingLeavesNoSingleCopy(t *testing.T) {
	t.Parallel()
	for name, replicas := range map[string][]int32{"follower": {1, 2}, "leader": {2, 1}} {
		f := func(then string, test func(c *harness.TestCluster)) {
			t.Run(name+" fails, "+then, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := harness.StartDedicated(t, 3, "")
					defer c.Network.Heal()
					c.CreateTopic("t", replicas...)
					c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "1")
					c.Produce("t", "a")
					c.Partition(2)
					c.WantFencedAfter(1, 2, true, 0, 3*time.Second)
					c.Want("the leader", c.FirstPartition(1, "t").Leader, 1)
					test(c)
				})
			})
		}
		f("its session ends", func(c *harness.TestCluster) {
			c.WantCode("a write within the session", c.ProduceBatch(1, 0), kerr.RequestTimedOut)
			c.WantCode("a write after the session", c.ProduceBatch(1, 0), nil)
		})
		f("the controller fails", func(c *harness.TestCluster) {
			c.KillNow(int(c.ActiveController(1)))
			c.WantCode("a write within the session", c.ProduceBatch(1, 0), kerr.RequestTimedOut)
			c.AwaitISR(1, "t", 1, 6*time.Second)
		})
		f("the other replica is lost", func(c *harness.TestCluster) {
			c.KillNow(1)
			c.Network.Heal()
			c.AwaitLeader(3, "t", 2, 5*time.Second)
			c.AwaitISR(3, "t", 1, 11*time.Second)
			c.Want("the records", c.Values(c.ClientOf(3), "t"), []string{"a"})
		})
		f("the other replica restarts", func(c *harness.TestCluster) {
			c.Stop(1)
			c.Start(1)
			c.AwaitLeader(3, "t", 1, time.Second)
		})
	}
}

func TestEarlyFencingCausesNoUncleanElection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 1, "")
		defer c.Network.Heal()
		c.CreateTopic("t", 1, 2)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "1")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
		c.Stop(2)
		c.Produce("t", "a")
		c.Partition(1)
		c.Start(2)
		time.Sleep(6 * time.Second)
		c.Network.Heal()
		c.AwaitISR(3, "t", 2, time.Minute)
		c.Want("fencings", c.Fencings(), 0)
		c.Want("the records", c.Values(c.ClientOf(3), "t"), []string{"a"})
	})
}
