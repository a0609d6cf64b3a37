package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A node whose vote was removed keeps its partitions as a broker, and can become a voter again. It need not have seen
// its removal.
func TestRemovedVoterStaysBroker(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"follower", "leader", "stopped"} {
		t.Run(who, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				const settings = threeServers + " metadata.log.max.record.bytes.between.snapshots=1000"
				c := newCluster(t)
				c.start(settings, 1, 2, 3)
				node := int(c.quorum(1).LeaderID)
				if who != "leader" {
					node = node%3 + 1
				}
				other := node%3 + 1
				c.createTopic("t", int32(node))
				c.produce("t", "a")
				if who == "stopped" {
					c.Stop(node)
					err := c.tryStart(settings+brokerOnly, node)
					if !strings.Contains(fmt.Sprint(err), "voter") {
						t.Fatalf("before the removal: got %v, want a rejection", err)
					}
				}
				c.wantCode("remove-voter", c.removeVoter(other, node, c.directoryID(node)), nil)
				time.Sleep(10 * time.Second)
				for round := range 2 {
					c.Stop(node)
					c.start(settings+brokerOnly, node)
					c.wantValues("t", "a")
					c.wantCode("a topic that causes a snapshot", c.createSpread(fmt.Sprint("filler", round), 50, 1), nil)
				}
				c.Stop(node)
				c.start(settings+" controller.quorum.auto.join.enable=true", node)
				c.want("voters", len(c.voters(other)), 3)
				c.wantValues("t", "a")
			})
		})
	}
}
