package controllers

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// A node whose vote was removed keeps its partitions as a broker, and can become a voter again. It need not have seen
// its removal.
func TestRemovedVoterStaysBroker(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"follower", "leader", "stopped"} {
		t.Run(who, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				const settings = harness.ThreeServers + " metadata.log.max.record.bytes.between.snapshots=1000"
				c := harness.New(t)
				c.StartWith(settings, 1, 2, 3)
				node := int(c.Quorum(1).LeaderID)
				if who != "leader" {
					node = node%3 + 1
				}
				other := node%3 + 1
				c.CreateTopic("t", int32(node))
				c.Produce("t", "a")
				if who == "stopped" {
					c.Stop(node)
					err := c.TryStartWith(settings+harness.BrokerOnly, node)
					if !strings.Contains(fmt.Sprint(err), "voter") {
						t.Fatalf("before the removal: got %v, want a rejection", err)
					}
				}
				c.WantCode("remove-voter", removeVoter(c, other, node, directoryID(c, node)), nil)
				time.Sleep(10 * time.Second)
				for round := range 2 {
					c.Stop(node)
					c.StartWith(settings+harness.BrokerOnly, node)
					c.WantValues("t", "a")
					c.WantCode("a topic that causes a snapshot", c.CreateSpread(fmt.Sprint("filler", round), 50, 1), nil)
				}
				c.Stop(node)
				c.StartWith(settings+" controller.quorum.auto.join.enable=true", node)
				c.Want("voters", len(c.Voters(other)), 3)
				c.WantValues("t", "a")
			})
		})
	}
}
