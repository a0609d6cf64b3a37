package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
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
func (c *testCluster) wantGauges(node int, present bool, prefixes []string) {
	c.Helper()
	for _, prefix := range prefixes {
		c.want(fmt.Sprintf("node %d reports %s", node, prefix), len(c.series([]int{node}, prefix)) > 0, present)
	}
}

// Within ten seconds of the loss of the quorum, no node reports the last state of the cluster as the present one.
func TestMetricsWithoutQuorum(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const controller, broker = 3, 4
		c := newCluster(t)
		const settings = bothRoles + " " + threeVoters + " " + oneCoordinator
		c.Configure(strings.Fields(settings), 1)
		c.Configure(strings.Fields(settings+controllerOnly), 2, controller)
		c.Configure(strings.Fields(settings+brokerOnly), broker)
		c.Start(1, 2, controller, broker)
		client := c.clientOf(broker)
		c.Must(tryCreate(c.Context(), client, assigned("__consumer_offsets", broker, 1)))
		c.createFilled(broker, 1)
		c.commit(client, "g", 1)
		wantCurrent := func(current bool) {
			t.Helper()
			c.wantGauges(broker, current, leaderGauges)
			for _, node := range []int{controller, broker} {
				c.wantGauges(node, current, clusterGauges)
				for _, name := range []string{"kafka_server_raft_metrics_current_leader", "kafka_server_raftmetrics_current_leader"} {
					c.want(fmt.Sprint(name, " of node ", node, " is a node"), c.metric(node, name) >= 0, current)
				}
			}
			c.want("metadata is current", c.metric(broker, "gregor_metadata_current") == 1, current)
		}
		wantCurrent(true)

		c.Kill(1, 2)
		time.Sleep(10 * time.Second)
		wantCurrent(false)
		c.wantSeries([]int{broker}, "kafka_server_raftmetrics_current_state", `{current_state="unattached"} 1`)
		c.wantSeries([]int{controller}, "kafka_controller_kafkacontroller_", "activecontrollercount 0")
		c.want("replicas on the broker", c.metric(broker, "kafka_server_replicamanager_partitioncount"), 2)

		c.Start(1, 2)
		time.Sleep(30 * time.Second)
		wantCurrent(true)
	})
}

// A broker that is cut off does not report the partitions and groups that the others have taken over.
func TestMetricsOfIsolatedNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, oneCoordinator)
		c.createTopic("__consumer_offsets", 1, 2, 3)
		c.createTopic("t", 1, 2, 3)
		c.produce("t", "a", "b", "c")
		c.commit(c.client(), "g", 1)
		c.wantGauges(1, true, leaderGauges)
		for _, other := range []int{2, 3} {
			c.Link(1, other).Cut()
			c.Link(other, 1).Cut()
		}
		time.Sleep(10 * time.Second)
		c.wantGauges(1, false, leaderGauges)
		c.wantGauges(1, false, clusterGauges)
		c.wantSeries(c.IDs(), "gregor_group_lag_records", `{group="g",topic="t",partition="0"} 2`)
		follower := 5 - c.activeController(2)
		c.wantSeries(c.IDs(), "gregor_quorum_voter_reachable", fmt.Sprintf("{voter=\"1\"} 0\n{voter=\"%d\"} 1", follower))
		c.Network.Heal()
	})
}

// The coordinator's own replica of a partition can be far behind the leader, so it is no source of the lag.
func TestLagIgnoresFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, oneCoordinator)
		c.addBroker()
		c.addBroker()
		c.createTopic("__consumer_offsets", 4)
		c.createTopic("t", 5, 4)
		c.produce("t", "a")
		c.commit(c.client(), "g", 1)
		c.wantSeries([]int{4}, "gregor_group_lag_records", `{group="g",topic="t",partition="0"} 0`)
		c.Link(4, 5).Cut()
		time.Sleep(time.Minute)
		c.produce("t", "b", "c")
		c.wantSeries([]int{4}, "gregor_group_lag_", `unknown_partitions{leader="5"} 1`)
		c.Network.Heal()
	})
}
