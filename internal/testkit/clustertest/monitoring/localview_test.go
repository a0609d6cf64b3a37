package monitoring

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// The only follower of a broker is on the node of the active controller. That is no second view, so the broker is not fenced
// while a leader on a third node still hears it.
func TestFollowerOnControllerNodeIsNoSecondView(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		active := int(c.ActiveController(1))
		cutOff := active%3 + 1
		third := cutOff%3 + 1
		c.CreateTopic("led", int32(cutOff), int32(active))
		c.CreateTopic("followed", int32(third), int32(cutOff))
		time.Sleep(3 * time.Second)
		gateway := harness.Firewall{C: c}
		gateway.Block(cutOff, 9092, memnet.Reject, active)
		gateway.Block(active, 9093, memnet.Reject, cutOff)
		time.Sleep(2 * time.Second)
		gateway.Clear()
		time.Sleep(3 * time.Second)
		c.Want("fencings", c.Fencings(), 0)

		c.KillNow(cutOff)
		c.WantFencedAfter(active, cutOff, true, 0, time.Second)
	})
}
