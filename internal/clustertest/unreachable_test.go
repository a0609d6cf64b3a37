package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// wantStableQuorum fails the test if a controller sees an election within the next two minutes.
func (c *testCluster) wantStableQuorum(node int) {
	c.Helper()
	const epoch = "kafka_server_raft_metrics_current_epoch"
	before := c.metric(node, epoch)
	time.Sleep(2 * time.Minute)
	c.want("elections", c.metric(node, epoch)-before, 0)
}

func TestUnreachableControllerResigns(t *testing.T) {
	t.Parallel()
	for _, action := range []memnet.Action{memnet.Drop, memnet.Reject} {
		for _, fast := range []bool{true, false} {
			t.Run(fmt.Sprint(action, fast), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c, active, a, b := settled(t, fmt.Sprint("gregor.fast.failover.enable=", fast))
					rules := firewall{c: c}
					defer rules.clear()
					rules.block(active, 9093, action, a, b)
					time.Sleep(13 * time.Second)
					c.want("the controller is still active", c.activeController(a) == int32(active), false)
					c.wantStableQuorum(a)
					c.want("fencings", c.fencings(), 0)
					c.createTopic("u", int32(active), int32(a), int32(b))
					c.produceWithin("u", "a", time.Second)
				})
			})
		}
	}
}

func TestControllerThatOnlyVotersReachResigns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startDedicated(t, 3, "")
		c.createTopic("t", 1, 2, 3)
		time.Sleep(time.Second)
		first, rules := int(c.activeController(1)), firewall{c: c}
		defer rules.clear()
		rules.block(first, 9093, memnet.Drop, 1, 2, 3)
		time.Sleep(10 * time.Second)
		second := int(c.activeController(1))
		c.killNow(second)
		time.Sleep(time.Second)
		c.want("the third controller", c.activeController(1), 4+5+6-first-second)
		c.wantStableQuorum(first)
		c.want("fencings", c.fencings(), 0)
	})
}

// The last follower needs the unreachable controller's vote.
func TestUnreachableControllerWithOneFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, active, a, b := settled(t)
		c.killNow(b)
		time.Sleep(time.Second)
		rules := firewall{c: c}
		defer rules.clear()
		rules.block(active, 9093, memnet.Drop, a)
		time.Sleep(time.Minute)
		c.wantStableQuorum(a)
		c.want("fencings", c.fencings(), 1)
		c.produceWithin("t", "a", 5*time.Second)
	})
}

// No heartbeats are missing if the controller becomes unreachable while all brokers are down.
func TestBrokersStartWithUnreachableController(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startDedicated(t, 3, "")
		active, rules := int(c.activeController(1)), firewall{c: c}
		defer rules.clear()
		c.Stop(1, 2, 3)
		c.wantStableQuorum(active)
		rules.block(active, 9093, memnet.Drop, 1, 2, 3, 4+(active-3)%3, 4+(active-2)%3)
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
				c := startDedicated(t, test.controllers, "")
				defer c.Network.Heal()
				c.createTopic("t", 1, 2, 3)
				time.Sleep(time.Second)
				c.Partition(test.dead...)
				c.killNow(test.dead...)
				time.Sleep(test.within)
				c.want("fencings", c.fencings(), len(test.dead))
				c.wantStableQuorum(4)
			})
		})
	}
}
