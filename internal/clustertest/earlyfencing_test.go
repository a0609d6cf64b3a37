package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// startDedicated starts the brokers 1 to 3, and dedicated controllers with the IDs from 4 on.
func startDedicated(t *testing.T, controllers int, brokerSettings string) *testCluster {
	c := newCluster(t)
	var ids []int
	var voters []string
	for id := 4; id < 4+controllers; id++ {
		ids, voters = append(ids, id), append(voters, fmt.Sprintf("%d@n%[1]d:9093", id))
	}
	file := withHTTP + " controller.quorum.voters=" + strings.Join(voters, ",")
	c.Must(c.tryStart(file+controllerOnly, ids...))
	c.brokers = strings.Fields(bothRoles + " " + file + brokerOnly + " " + brokerSettings)
	c.Configure(c.brokers, 1, 2, 3)
	c.Start(1, 2, 3)
	return c
}

// A firewall collects rules that block ports.
type firewall struct {
	c    *testCluster
	undo []func()
}

func (f *firewall) block(to int, port uint16, action memnet.Action, from ...int) {
	for _, id := range from {
		f.undo = append(f.undo, f.c.Network.BlockPort(fmt.Sprint("n", id), fmt.Sprint("n", to), port, action))
	}
}

func (f *firewall) clear() {
	for _, undo := range f.undo {
		undo()
	}
	f.undo = nil
}

func (c *testCluster) fencings() int { return strings.Count(c.Captured.String(), "fencing a broker") }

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
				c := startDedicated(t, 1, test.settings)
				c.createTopic("t", test.replicas...)
				time.Sleep(3 * time.Second)
				gateway := firewall{c: c}
				for _, id := range test.affected {
					gateway.block(id, test.port, memnet.Reject, 4)
					gateway.block(4, 9093, memnet.Reject, id)
				}
				time.Sleep(test.outage)
				gateway.clear()
				time.Sleep(3 * time.Second)
				c.want("fencings", c.fencings(), 0)

				c.killNow(1)
				c.wantFencedAfter(3, 1, true, 0, 100*time.Millisecond)
			})
		})
	}
}

func TestNewControllerDoubtsItsProbes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startDedicated(t, 3, "")
		c.createTopic("t", 1, 2, 3)
		time.Sleep(3 * time.Second)
		gateway := firewall{c: c}
		for id := 1; id <= 3; id++ {
			gateway.block(id, 9092, memnet.Reject, 4, 5, 6)
		}
		for range 4 {
			active := c.Node(int(c.activeController(1)))
			active.Kill()
			active.Start()
			time.Sleep(5 * time.Second)
		}
		c.want("fencings", c.fencings(), 0)
	})
}

// With min.insync.replicas=1, the last replica commits alone no sooner than it would in Kafka.
func TestEarlyFencingLeavesNoSingleCopy(t *testing.T) {
	t.Parallel()
	for name, replicas := range map[string][]int32{"follower": {1, 2}, "leader": {2, 1}} {
		f := func(then string, test func(c *testCluster)) {
			t.Run(name+" fails, "+then, func(t *testing.T) {
				skipInShortUnless(t, name == "leader")
				bubble.Test(t, func(t *testing.T) {
					c := startDedicated(t, 3, "")
					defer c.Network.Heal()
					c.createTopic("t", replicas...)
					c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "1")
					c.produce("t", "a")
					c.Partition(2)
					c.wantFencedAfter(1, 2, true, 0, 3*time.Second)
					c.want("the leader", c.partition(1, "t").Leader, 1)
					test(c)
				})
			})
		}
		f("its session ends", func(c *testCluster) {
			c.wantCode("a write within the session", c.produceBatch(1, 0), kerr.RequestTimedOut)
			c.wantCode("a write after the session", c.produceBatch(1, 0), nil)
		})
		f("the controller fails", func(c *testCluster) {
			c.killNow(int(c.activeController(1)))
			c.wantCode("a write within the session", c.produceBatch(1, 0), kerr.RequestTimedOut)
			c.awaitISR(1, "t", 1, 6*time.Second)
		})
		f("the other replica is lost", func(c *testCluster) {
			c.killNow(1)
			c.Network.Heal()
			c.awaitLeader(3, "t", 2, 5*time.Second)
			c.awaitISR(3, "t", 1, 11*time.Second)
			c.want("the records", c.values(c.clientOf(3), "t"), []string{"a"})
		})
		f("the other replica restarts", func(c *testCluster) {
			c.Stop(1)
			c.Start(1)
			c.awaitLeader(3, "t", 1, time.Second)
		})
	}
}

func TestEarlyFencingCausesNoUncleanElection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startDedicated(t, 1, "")
		defer c.Network.Heal()
		c.createTopic("t", 1, 2)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "1")
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
		c.Stop(2)
		c.produce("t", "a")
		c.Partition(1)
		c.Start(2)
		time.Sleep(6 * time.Second)
		c.Network.Heal()
		c.awaitISR(3, "t", 2, time.Minute)
		c.want("fencings", c.fencings(), 0)
		c.want("the records", c.values(c.clientOf(3), "t"), []string{"a"})
	})
}
