package clustertest

import (
	"regexp"
	"testing"
	"time"
)

// The leader's name resolves to a broker with the same cluster ID and node ID, but of another history.
func TestFollowerRejectsALeaderOfAnotherHistory(t *testing.T) {
	t.Parallel()
	withFixedClusterID(t, func(c *testCluster) {
		const voters = "controller.quorum.voters=1@n1:9093"
		c.start(voters, 1)
		c.start(voters+" process.roles=broker listeners=PLAINTEXT://n{id}:9092", 2)
		c.createFilled(2, 1)
		c.start("node.id=2 controller.quorum.voters=2@n7:9093", 7)

		c.Network.SetName("n2", c.Node(7).Host)
		c.Node(1).Host.ResetConnections(c.Node(2).Host)
		time.Sleep(time.Minute)
		rejected := regexp.MustCompile(`msg="[^"]*fetch.*the node at .*history`)
		c.want("the fetcher reports the other history", rejected.MatchString(c.Node(1).Logged()), true)

		c.Network.SetName("n2", c.Node(2).Host)
		time.Sleep(time.Minute)
		c.awaitISR(1, "t", 2, time.Minute)
		c.want("batches of the follower", len(c.batches(1, t0)), 3)
	})
}
