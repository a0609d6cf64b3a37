package monitoring

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// withSlowDrain runs a test while the only partition of t moves from the brokers 1, 2 and 3 to 1, 2 and 4, after the command was
// interrupted.
func withSlowDrain(t *testing.T, test func(*harness.TestCluster, *admin.Client)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP+" replica.fetch.max.bytes=1100")
		c.CreateFilled(1, 2, 3)
		c.AddBroker()
		c.AwaitFenced(1, 4, false, time.Minute)
		operator := c.Operator(1)
		plan, err := operator.PlanDrain(c.Context(), 3)
		c.Must(err)
		interrupted, cancel := context.WithTimeout(c.Context(), 3*time.Second)
		defer cancel()
		if operator.Reassign(interrupted, plan, admin.ReassignOptions{Throttle: 10}) == nil {
			t.Fatal("3 KB were moved within 3 s at 10 bytes a second")
		}
		test(c, operator)
	})
}

func TestPlannedMoveIsNotUnderReplicated(t *testing.T) {
	withSlowDrain(t, func(c *harness.TestCluster, operator *admin.Client) {
		everyViewCounts := func(want int, status admin.PartitionStatus) *admin.Health {
			c.Want("Kafka's metric", c.Metric(1, "kafka_server_replicamanager_underreplicatedpartitions"), want)
			c.Want("the exporter's metric", c.Metric(1, `kafka_topic_partition_under_replicated_partition{topic="t",partition="0"}`), want)
			topics, err := operator.DescribeTopics(c.Context(), "t")
			c.Must(err)
			c.Want("status", topics[0].Partitions[0].Status, status)
			detail, err := operator.InspectPartition(c.Context(), harness.T0)
			c.Must(err)
			c.Want("status of the partition's page", detail.Status, status)
			listed, _, _, err := operator.MeasureTopics(c.Context())
			c.Must(err)
			c.Want("list of topics", listed[0].UnderReplicated, want)
			h, err := operator.Health(c.Context())
			c.Must(err)
			c.Want("health", strings.Count(render.Health(h), "under-replicated partitions: t-0"), want)
			c.Want("reassignments", h.Reassignments, 1)
			return h
		}
		c.Want("healthy", everyViewCounts(0, admin.StatusOK).Healthy(), true)
		c.Node(2).Stop()
		c.AwaitISR(1, "t", 2, time.Minute)
		everyViewCounts(1, admin.StatusUnderReplicated)
	})
}

func TestDrainReplacesMoveToDeadBroker(t *testing.T) {
	withSlowDrain(t, func(c *harness.TestCluster, operator *admin.Client) {
		c.Kill(4)
		c.AwaitFenced(1, 4, true, time.Minute)
		var notices []string
		o := admin.ReassignOptions{Notice: func(text string) { notices = append(notices, text) }, Progress: func(admin.ReassignProgress) {}}
		waiting, cancel := context.WithTimeout(c.Context(), 12*time.Second)
		defer cancel()
		c.Want("finish gave up", operator.AwaitReassignments(waiting, o) != nil, true)
		c.Want("advice", notices, "[the moves to broker 4 wait, because it is offline; if it will not return, run `gregor cluster drain 4 --execute`]")

		plan, err := operator.PlanDrain(c.Context(), 4)
		c.Must(err)
		c.Must(operator.Reassign(c.Context(), plan, o))
		c.Want("replicas", c.FirstPartition(1, "t").Replicas, "[1 2 3]")
		c.Want("batches", len(c.Batches(3, harness.T0)), 3)
		_, err = operator.PlanUnregisterBroker(c.Context(), 4, false)
		c.Must(err)
	})
}

// The drained broker is down, so that only the running move knows it.
func TestRepeatedDrainWaitsForItsMoves(t *testing.T) {
	withSlowDrain(t, func(c *harness.TestCluster, operator *admin.Client) {
		c.Node(3).Stop()
		c.AwaitFenced(1, 3, true, time.Minute)
		plan, err := operator.PlanDrain(c.Context(), 3)
		c.Must(err)
		c.Want("moves", plan.Moves, "[{t-0 [1 2 3] [1 2 4]}]")
		c.Want("running", plan.Running, 1)
		c.Must(operator.Reassign(c.Context(), plan, admin.ReassignOptions{}))
		c.Want("replicas", c.FirstPartition(1, "t").Replicas, "[1 2 4]")
	})
}

func TestListAndCancelMoveToDeadBroker(t *testing.T) {
	withSlowDrain(t, func(c *harness.TestCluster, operator *admin.Client) {
		c.Kill(4)
		c.AwaitFenced(1, 4, true, time.Minute)
		moves, _, err := operator.DescribeMoves(c.Context())
		c.Must(err)
		if text := strings.Join(strings.Fields(render.Moves(moves)), " "); !strings.Contains(text, "t-0 [1 2 3] [1 2 4] 3.1 KiB - ") {
			t.Errorf("the list lacks the move: %s", text)
		}
		plan, err := operator.PlanCancellation(c.Context())
		c.Must(err)
		repeated := *plan
		repeated.Moves = append([]admin.Move{}, plan.Moves...)
		c.Must(operator.CancelReassignments(c.Context(), plan))
		c.Want("cancelled", len(plan.Moves), 1)
		c.Want("replicas", c.FirstPartition(1, "t").Replicas, "[1 2 3]")
		c.Must(operator.CancelReassignments(c.Context(), &repeated))
		c.Want("cancelled again", len(repeated.Moves), 0)
	})
}

func TestReplicationFactorReplacesRunningMove(t *testing.T) {
	withSlowDrain(t, func(c *harness.TestCluster, operator *admin.Client) {
		plan, err := operator.PlanAlterTopics(c.Context(), admin.AlterOptions{Replicas: 2}, "t")
		c.Must(err)
		c.Want("moves", plan.Moves, "[{t-0 [1 2 3] [1 2]}]")
		_, err = operator.AlterTopics(c.Context(), plan, admin.ReassignOptions{})
		c.Must(err)
		c.Want("replicas", c.FirstPartition(1, "t").Replicas, "[1 2]")
	})
}
