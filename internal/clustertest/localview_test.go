package clustertest

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// The only follower of a broker is on the node of the active controller. That is no second view, so the broker is not fenced
// while a leader on a third node still hears it.
func TestFollowerOnControllerNodeIsNoSecondView(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		active := int(c.activeController(1))
		cutOff := active%3 + 1
		third := cutOff%3 + 1
		c.createTopic("led", int32(cutOff), int32(active))
		c.createTopic("followed", int32(third), int32(cutOff))
		time.Sleep(3 * time.Second)
		gateway := firewall{c: c}
		gateway.block(cutOff, 9092, memnet.Reject, active)
		gateway.block(active, 9093, memnet.Reject, cutOff)
		time.Sleep(2 * time.Second)
		gateway.clear()
		time.Sleep(3 * time.Second)
		c.want("fencings", c.fencings(), 0)

		c.killNow(cutOff)
		c.wantFencedAfter(active, cutOff, true, 0, time.Second)
	})
}
