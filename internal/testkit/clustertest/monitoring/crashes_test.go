package monitoring

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func sumOfNodes(c *harness.TestCluster, metric string, nodes ...int) (sum float64) {
	for _, id := range nodes {
		sum += c.Metric(id, metric)
	}
	return sum
}

const lossyElections = "gregor_lossy_leader_elections_total"

func TestCrashThatLosesNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP)
		c.CreateFilled(1, 2, 3)
		c.Kill(1, 2, 3)
		c.Start(1, 2, 3)
		c.AwaitISR(1, "t", 3, time.Minute)
		c.Want("Kafka's counter rises", sumOfNodes(c, "kafka_controller_controllerstats_uncleanleaderelections_total", 1, 2, 3) > 0, true)
		c.Want("lossy elections", sumOfNodes(c, lossyElections, 1, 2, 3), 0)
		c.Want("after the crash", c.Metric(1, "gregor_started_after_crash"), 1)
		c.Node(1).Stop()
		c.Node(1).Start()
		c.Want("after a restart", c.Metric(1, "gregor_started_after_crash"), 0)
	})
}

// The only replica with the last record stays away, or returns with an empty disk.
func TestElectionThatLosesRecords(t *testing.T) {
	for _, returns := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 3, harness.WithHTTP, fmt.Sprint("unclean.leader.election.enable=", !returns))
			leader, follower := c.AddBroker(), c.AddBroker()
			c.CreateFilled(4, 5)
			follower.Stop()
			c.AwaitISR(1, "t", 1, time.Minute)
			c.ProduceWithin("t", "only on broker 4", time.Minute)
			c.LoseDisks(4)
			if returns {
				leader.Start()
			}
			follower.Start()
			c.AwaitLeader(1, "t", 5, 10*time.Minute)
			c.Want("lossy elections", c.Metric(1, lossyElections), 1)
		})
	}
}
