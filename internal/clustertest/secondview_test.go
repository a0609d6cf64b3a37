package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// withPair runs a test on three combined nodes, of which the victim replicates only with the active controller's node.
func withPair(t *testing.T, name string, test func(c *testCluster, active, victim, third int)) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(name+", "+role, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startCluster(t, 3, withHTTP)
				defer c.Network.Heal()
				active := int(c.activeController(1))
				victim, third := active%3+1, (active+1)%3+1
				if role == "leader" {
					c.createTopic("t", int32(victim), int32(active))
				} else {
					c.createTopic("t", int32(active), int32(victim))
				}
				time.Sleep(3 * time.Second)
				test(c, active, victim, third)
			})
		})
	}
}

func TestControllersNodeIsNoSecondView(t *testing.T) {
	t.Parallel()
	for name, action := range map[string]memnet.Action{"drop": memnet.Drop, "reject": memnet.Reject} {
		withPair(t, name, func(c *testCluster, active, victim, _ int) {
			rules := firewall{c: c}
			for _, port := range []uint16{9092, 9093} {
				rules.block(victim, port, action, active)
				rules.block(active, port, action, victim)
			}
			time.Sleep(6 * time.Second)
			rules.clear()
			time.Sleep(10 * time.Second)
			c.want("fencings", c.fencings(), 0)
		})
	}
}

func TestThirdBrokerConfirmsFailure(t *testing.T) {
	t.Parallel()
	withPair(t, "killed", func(c *testCluster, _, victim, third int) {
		c.killNow(victim)
		c.wantFencedAfter(third, victim, true, 0, 600*time.Millisecond)
	})
	withPair(t, "cut off", func(c *testCluster, _, victim, third int) {
		c.Partition(victim)
		c.wantFencedAfter(third, victim, true, 2*time.Second, 3*time.Second)
	})
}

// Kafka's followers fetch the metadata, so their brokers need no inbound connections on the controller listener.
func TestUnreachableFollowerKeepsItsBroker(t *testing.T) {
	t.Parallel()
	for name, action := range map[string]memnet.Action{"drop": memnet.Drop, "reject": memnet.Reject} {
		for _, fast := range []bool{true, false} {
			t.Run(fmt.Sprint(name, " ", fast), func(t *testing.T) {
				skipInShortUnless(t, fast)
				bubble.Test(t, func(t *testing.T) {
					c, active, a, b := settled(t, fmt.Sprint("gregor.fast.failover.enable=", fast))
					wantServing := func(topic string) {
						c.Helper()
						c.createTopic(topic, int32(a), int32(b), int32(active))
						c.produceWithin(topic, "a", time.Second)
						c.want("fencings", c.fencings(), 0)
					}
					rules := firewall{c: c}
					defer rules.clear()
					rules.block(a, 9093, action, active, b)
					c.wantStableQuorum(b)
					wantServing("blocked")
					c.want("warnings", strings.Count(c.Node(active).Logged(), "voter accepts no connections"), 1)

					c.Stop(a)
					c.Start(a)
					wantServing("restarted")

					c.Stop(active)
					time.Sleep(time.Minute)
					c.Start(active)
					wantServing("elected")
				})
			})
		}
	}
}

// A copy of a voter hears from no leader either, but must not take the place of an original that is unreachable.
func TestCopyOfVoterMakesNoOffers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, active, a, _ := settled(t)
		defer c.Network.Heal()
		c.Node(4).Disk = c.Node(a).Disk.CrashClone(nil)
		c.Link(4, a).Cut()
		c.start(fmt.Sprintf("%s%s node.id=%d advertised.listeners=C://n%[3]d:9093", threeVoters, controllerOnly, a), 4)
		c.Partition(a)
		time.Sleep(time.Minute)
		c.want("the leader uses offers", strings.Contains(c.Node(active).Logged(), "voter accepts no connections"), false)
		c.want("the copy follows", strings.Contains(c.Node(4).Logged(), "following the active controller"), false)
	})
}
