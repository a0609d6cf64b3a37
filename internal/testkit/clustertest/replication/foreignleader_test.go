package replication

import (
	"regexp"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The leader's name resolves to a broker with the same cluster ID and node ID, but of another history.
func TestFollowerRejectsALeaderOfAnotherHistory(t *testing.T) {
	t.Parallel()
	harness.WithFixedClusterID(t, func(c *harness.TestCluster) {
		const voters = "controller.quorum.voters=1@n1:9093"
		c.StartWith(voters, 1)
		c.StartWith(voters+" process.roles=broker listeners=PLAINTEXT://n{id}:9092", 2)
		c.CreateFilled(2, 1)
		c.StartWith("node.id=2 controller.quorum.voters=2@n7:9093", 7)

		c.Network.SetName("n2", c.Node(7).Host)
		c.Node(1).Host.ResetConnections(c.Node(2).Host)
		time.Sleep(time.Minute)
		rejected := regexp.MustCompile(`msg="[^"]*fetch.*the node at .*history`)
		c.Want("the fetcher reports the other history", rejected.MatchString(c.Node(1).Logged()), true)

		c.Network.SetName("n2", c.Node(2).Host)
		time.Sleep(time.Minute)
		c.AwaitISR(1, "t", 2, time.Minute)
		c.Want("batches of the follower", len(c.Batches(1, harness.T0)), 3)
	})
}
