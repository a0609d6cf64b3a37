package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// withPair runs a test on three combined nodes, of which the victim replicates only with the active controller's node.
func withPair(t *testing.T, name string, test func(c *harness.TestCluster, active, victim, third int)) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(name+", "+role, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, harness.WithHTTP)
				defer c.Network.Heal()
				active := int(c.ActiveController(1))
				victim, third := active%3+1, (active+1)%3+1
				if role == "leader" {
					c.CreateTopic("t", int32(victim), int32(active))
				} else {
					c.CreateTopic("t", int32(active), int32(victim))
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
		withPair(t, name, func(c *harness.TestCluster, active, victim, _ int) {
			rules := harness.Firewall{C: c}
			for _, port := range []uint16{9092, 9093} {
				rules.Block(victim, port, action, active)
				rules.Block(active, port, action, victim)
			}
			time.Sleep(6 * time.Second)
			rules.Clear()
			time.Sleep(10 * time.Second)
			c.Want("fencings", c.Fencings(), 0)
		})
	}
}

func TestThirdBrokerConfirmsFailure(t *testing.T) {
	t.Parallel()
	withPair(t, "killed", func(c *harness.TestCluster, _, victim, third int) {
		c.KillNow(victim)
		c.WantFencedAfter(third, victim, true, 0, 600*time.Millisecond)
	})
	withPair(t, "cut off", func(c *harness.TestCluster, _, victim, third int) {
		c.Partition(victim)
		c.WantFencedAfter(third, victim, true, 2*time.Second, 3*time.Second)
	})
}

// Kafka's followers fetch the metadata, so their brokers need no inbound connections on the controller listener.
func TestUnreachableFollowerKeepsItsBroker(t *testing.T) {
	t.Parallel()
	for name, action := range map[string]memnet.Action{"drop": memnet.Drop, "reject": memnet.Reject} {
		for _, fast := range []bool{true, false} {
			t.Run(fmt.Sprint(name, " ", fast), func(t *testing.T) {
				testsize.SkipInShortUnless(t, fast == (name == "drop"))
				bubble.Test(t, func(t *testing.T) {
					c, active, a, b := harness.Settled(t, fmt.Sprint("gregor.fast.failover.enable=", fast))
					wantServing := func(topic string) {
						c.Helper()
						c.CreateTopic(topic, int32(a), int32(b), int32(active))
						c.ProduceWithin(topic, "a", time.Second)
						c.Want("fencings", c.Fencings(), 0)
					}
					rules := harness.Firewall{C: c}
					defer rules.Clear()
					rules.Block(a, 9093, action, active, b)
					c.WantStableQuorum(b)
					wantServing("blocked")
					c.Want("warnings", strings.Count(c.Node(active).Logged(), "voter accepts no connections"), 1)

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
		c, active, a, _ := harness.Settled(t)
		defer c.Network.Heal()
		c.Node(4).Disk = c.Node(a).Disk.CrashClone(nil)
		c.Link(4, a).Cut()
		c.StartWith(fmt.Sprintf("%s%s node.id=%d advertised.listeners=C://n%[3]d:9093", harness.ThreeVoters, harness.ControllerOnly, a), 4)
		c.Partition(a)
		time.Sleep(time.Minute)
		c.Want("the leader uses offers", strings.Contains(c.Node(active).Logged(), "voter accepts no connections"), false)
		c.Want("the copy follows", strings.Contains(c.Node(4).Logged(), "following the active controller"), false)
	})
}
