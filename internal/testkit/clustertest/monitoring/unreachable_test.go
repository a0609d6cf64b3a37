package monitoring

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

func TestUnreachableControllerResigns(t *testing.T) {
	t.Parallel()
	for _, action := range []memnet.Action{memnet.Drop, memnet.Reject} {
		for _, fast := range []bool{true, false} {
			t.Run(fmt.Sprint(action, fast), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c, active, a, b := harness.Settled(t, fmt.Sprint("gregor.fast.failover.enable=", fast))
					rules := harness.Firewall{C: c}
					defer rules.Clear()
					rules.Block(active, 9093, action, a, b)
					time.Sleep(13 * time.Second)
					c.Want("the controller is still active", c.ActiveController(a) == int32(active), false)
					c.WantStableQuorum(a)
					c.Want("fencings", c.Fencings(), 0)
					c.CreateTopic("u", int32(active), int32(a), int32(b))
					c.ProduceWithin("u", "a", time.Second)
				})
			})
		}
	}
}

func TestControllerThatOnlyVotersReachResigns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 3, "")
		c.CreateTopic("t", 1, 2, 3)
		time.Sleep(time.Second)
		first, rules := int(c.ActiveController(1)), harness.Firewall{C: c}
		defer rules.Clear()
		rules.Block(first, 9093, memnet.Drop, 1, 2, 3)
		time.Sleep(10 * time.Second)
		second := int(c.ActiveController(1))
		c.KillNow(second)
		time.Sleep(time.Second)
		c.Want("the third controller", c.ActiveController(1), 4+5+6-first-second)
		c.WantStableQuorum(first)
		c.Want("fencings", c.Fencings(), 0)
	})
}

// The last follower needs the unreachable controller's vote.
func TestUnreachableControllerWithOneFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, active, a, b := harness.Settled(t)
		c.KillNow(b)
		time.Sleep(time.Second)
		rules := harness.Firewall{C: c}
		defer rules.Clear()
		rules.Block(active, 9093, memnet.Drop, a)
		time.Sleep(time.Minute)
		c.WantStableQuorum(a)
		c.Want("fencings", c.Fencings(), 1)
		c.ProduceWithin("t", "a", 5*time.Second)
	})
}

// No heartbeats are missing if the controller becomes unreachable while all brokers are down.
func TestBrokersStartWithUnreachableController(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 3, "")
		active, rules := int(c.ActiveController(1)), harness.Firewall{C: c}
		defer rules.Clear()
		c.Stop(1, 2, 3)
		c.WantStableQuorum(active)
		rules.Block(active, 9093, memnet.Drop, 1, 2, 3, 4+(active-3)%3, 4+(active-2)%3)
		began := time.Now()
		c.Start(1, 2, 3)
		if took := time.Since(began); took > 20*time.Second {
			t.Errorf("the brokers took %v to start", took)
		}
	})
}

func TestDeadBrokersAreFencedWithoutEndlessElections(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		controllers int
		dead        []int
		within      time.Duration
	}{
		{1, []int{1, 2, 3}, 11 * time.Second},
		{3, []int{1, 2}, 11 * time.Second},
		{3, []int{1, 2, 3}, 30 * time.Second},
	} {
		t.Run(fmt.Sprint(test.controllers, test.dead), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.StartDedicated(t, test.controllers, "")
				defer c.Network.Heal()
				c.CreateTopic("t", 1, 2, 3)
				time.Sleep(time.Second)
				c.Partition(test.dead...)
				c.KillNow(test.dead...)
				time.Sleep(test.within)
				c.Want("fencings", c.Fencings(), len(test.dead))
				c.WantStableQuorum(4)
			})
		})
	}
}
