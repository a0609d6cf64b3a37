package monitoring

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// clusterGauges are computed from the metadata by brokers and by dedicated controllers.
var clusterGauges = []string{
	"kafka_controller_kafkacontroller_offlinepartitionscount", "kafka_controller_kafkacontroller_fencedbrokercount",
	"kafka_controller_kafkacontroller_activebrokercount", "kafka_controller_kafkacontroller_global",
	"kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
}

// leaderGauges describe the partitions that a broker leads, and the groups and transactions that it coordinates.
var leaderGauges = []string{
	"kafka_server_replicamanager_leadercount", "kafka_server_replicamanager_under", "kafka_server_replicamanager_atminisr",
	"kafka_cluster_partition_under", "kafka_cluster_partition_insync", "kafka_topic_partition_", "gregor_follower_lag_",
	"kafka_consumergroup_", "kafka_coordinator_group_",
	"gregor_group_lag_records", "gregor_group_committed_offset", "gregor_group_size", "gregor_transactions_open",
	"gregor_transaction_oldest_seconds", "gregor_share_coordinator_partitions",
}

// wantGauges checks that a node has series with each of the prefixes, or with none of them.
func wantGauges(c *harness.TestCluster, node int, present bool, prefixes []string) {
	c.Helper()
	for _, prefix := range prefixes {
		c.Want(fmt.Sprintf("node %d reports %s", node, prefix), len(c.Series([]int{node}, prefix)) > 0, present)
	}
}

// Within ten seconds of the loss of the quorum, no node reports the last state of the cluster as the present one.
func TestMetricsWithoutQuorum(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const controller, broker = 3, 4
		c := harness.New(t)
		const settings = harness.BothRoles + " " + harness.ThreeVoters + " " + harness.OneCoordinator
		c.Configure(strings.Fields(settings), 1)
		c.Configure(strings.Fields(settings+harness.ControllerOnly), 2, controller)
		c.Configure(strings.Fields(settings+harness.BrokerOnly), broker)
		c.Start(1, 2, controller, broker)
		client := c.ClientOf(broker)
		c.Must(harness.TryCreate(c.Context(), client, harness.Assigned("__consumer_offsets", broker, 1)))
		c.CreateFilled(broker, 1)
		c.Commit(client, "g", 1)
		wantCurrent := func(current bool) {
			t.Helper()
			wantGauges(c, broker, current, leaderGauges)
			for _, node := range []int{controller, broker} {
				wantGauges(c, node, current, clusterGauges)
				for _, name := range []string{"kafka_server_raft_metrics_current_leader", "kafka_server_raftmetrics_current_leader"} {
					c.Want(fmt.Sprint(name, " of node ", node, " is a node"), c.Metric(node, name) >= 0, current)
				}
			}
			c.Want("metadata is current", c.Metric(broker, "gregor_metadata_current") == 1, current)
		}
		wantCurrent(true)

		c.Kill(1, 2)
		time.Sleep(10 * time.Second)
		wantCurrent(false)
		c.WantSeries([]int{broker}, "kafka_server_raftmetrics_current_state", `{current_state="unattached"} 1`)
		c.WantSeries([]int{controller}, "kafka_controller_kafkacontroller_", "activecontrollercount 0")
		c.Want("replicas on the broker", c.Metric(broker, "kafka_server_replicamanager_partitioncount"), 2)

		c.Start(1, 2)
		time.Sleep(30 * time.Second)
		wantCurrent(true)
	})
}

// A broker that is cut off does not report the partitions and groups that the others have taken over.
func TestMetricsOfIsolatedNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator)
		c.CreateTopic("__consumer_offsets", 1, 2, 3)
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "a", "b", "c")
		c.Commit(c.FastClient(), "g", 1)
		wantGauges(c, 1, true, leaderGauges)
		for _, other := range []int{2, 3} {
			c.Link(1, other).Cut()
			c.Link(other, 1).Cut()
		}
		time.Sleep(10 * time.Second)
		wantGauges(c, 1, false, leaderGauges)
		wantGauges(c, 1, false, clusterGauges)
		c.WantSeries(c.IDs(), "gregor_group_lag_records", `{group="g",topic="t",partition="0"} 2`)
		follower := 5 - c.ActiveController(2)
		c.WantSeries(c.IDs(), "gregor_quorum_voter_reachable", fmt.Sprintf("{voter=\"1\"} 0\n{voter=\"%d\"} 1", follower))
		c.Network.Heal()
	})
}

// The coordinator's own replica of a partition can be far behind the leader, so it is no source of the lag.
func TestLagIgnoresFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.OneCoordinator)
		c.AddBroker()
		c.AddBroker()
		c.CreateTopic("__consumer_offsets", 4)
		c.CreateTopic("t", 5, 4)
		c.Produce("t", "a")
		c.Commit(c.FastClient(), "g", 1)
		c.WantSeries([]int{4}, "gregor_group_lag_records", `{group="g",topic="t",partition="0"} 0`)
		c.Link(4, 5).Cut()
		time.Sleep(time.Minute)
		c.Produce("t", "b", "c")
		c.WantSeries([]int{4}, "gregor_group_lag_", `unknown_partitions{leader="5"} 1`)
		c.Network.Heal()
	})
}
