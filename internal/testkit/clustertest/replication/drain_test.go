package replication

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// withDrainedBroker runs a test in a cluster whose broker 4 has been drained.
func withDrainedBroker(t *testing.T, test func(*harness.TestCluster, *admin.Client)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.AddBroker()
		c.AwaitFenced(1, 4, false, time.Minute)
		c.WantCode("CreateTopics", c.CreateSpread("old", 8, 3), nil)
		c.AwaitTopic("old", 1, 2, 3, 4)
		operator := c.Operator(1)
		plan, err := operator.PlanDrain(c.Context(), 4)
		c.Must(err)
		c.Must(operator.Reassign(c.Context(), plan, admin.ReassignOptions{}))
		test(c, operator)
	})
}

// newTopicUses4 creates a topic, and reports whether broker 4 gets one of its replicas.
func newTopicUses4(c *harness.TestCluster, name string, replicas int16) bool {
	c.Helper()
	c.WantCode("CreateTopics", c.CreateSpread(name, 8, replicas), nil)
	c.AwaitTopic(name, 1)
	for _, p := range c.Topic(1, name).Partitions {
		if slices.Contains(p.Replicas, 4) {
			return true
		}
	}
	return false
}

func addsTo4(plan *admin.ReassignmentPlan) bool {
	return slices.ContainsFunc(plan.Moves, func(m admin.Move) bool { return slices.Contains(m.Added(), 4) })
}

func TestDrainedBrokerGetsNoReplicas(t *testing.T) {
	withDrainedBroker(t, func(c *harness.TestCluster, operator *admin.Client) {
		c.Want("a new topic", newTopicUses4(c, "new", 3), false)
		plan, err := operator.PlanRebalance(c.Context())
		c.Must(err)
		c.Want("a rebalance", addsTo4(plan), false)
		c.Want("its warning", strings.Contains(strings.Join(plan.Warnings, ""), "gregor cluster undrain 4"), true)
		moves, _, err := operator.DescribeMoves(c.Context())
		c.Must(err)
		c.Want("drained", moves.Drained, "[4]")
		c.Want("a topic that needs all brokers", newTopicUses4(c, "wide", 4), true)

		c.Must(operator.Undrain(c.Context(), 4))
		c.Want("a topic after the drain has ended", newTopicUses4(c, "last", 3), true)
	})
}

// Scripts drain a broker, restart it, and rebalance.
func TestRebalanceRefillsRestartedBroker(t *testing.T) {
	withDrainedBroker(t, func(c *harness.TestCluster, operator *admin.Client) {
		c.Node(4).Stop()
		c.Node(4).Start()
		c.AwaitFenced(1, 4, false, time.Minute)
		c.Want("a topic after the restart", newTopicUses4(c, "new", 3), false)
		plan, err := operator.PlanRebalance(c.Context())
		c.Must(err)
		c.Want("a rebalance", addsTo4(plan), true)
		c.Must(operator.Reassign(c.Context(), plan, admin.ReassignOptions{}))
		c.Want("a topic after the rebalance", newTopicUses4(c, "last", 3), true)
	})
}

// Scripts move all replicas to another broker and back, or raise a replication factor after a drain.
func TestDrainedBrokerIsTheLastResort(t *testing.T) {
	withDrainedBroker(t, func(c *harness.TestCluster, operator *admin.Client) {
		const warning = "gives up the drain of broker 4"
		wider, err := operator.PlanAlterTopics(c.Context(), admin.AlterOptions{Replicas: 4}, "old")
		c.Must(err)
		c.Want("the warning of topics alter", strings.Contains(strings.Join(wider.Warnings, ""), warning), true)
		plan, err := operator.PlanDrain(c.Context(), 3)
		c.Must(err)
		c.Want("the warning of a drain", strings.Contains(strings.Join(plan.Warnings, ""), warning), true)
		c.Must(operator.Reassign(c.Context(), plan, admin.ReassignOptions{}))
		moves, _, err := operator.DescribeMoves(c.Context())
		c.Must(err)
		c.Want("drained", moves.Drained, "[3]")
	})
}

func TestCrashDuringDrainIsNoMaintenance(t *testing.T) {
	withDrainedBroker(t, func(c *harness.TestCluster, operator *admin.Client) {
		c.Want("a topic that needs all brokers", newTopicUses4(c, "wide", 4), true)
		c.Node(4).Stop()
		c.Node(4).Start()
		c.AwaitFenced(1, 4, false, time.Minute)
		(&harness.Site{TestCluster: c, Nodes: []int{1}}).Drop("wide") // as if its replicas had moved
		plan, err := operator.PlanRebalance(c.Context())
		c.Must(err)
		c.Want("a rebalance", addsTo4(plan), false)
	})
}

func TestDrainEndsWithTheRegistration(t *testing.T) {
	withDrainedBroker(t, func(c *harness.TestCluster, operator *admin.Client) {
		c.Node(4).Stop()
		c.AwaitFenced(1, 4, true, time.Minute)
		_, err := operator.PlanDrain(c.Context(), 4) // a repeated command succeeds
		c.Must(err)
		c.Must(operator.Unregister(c.Context(), &admin.Unregistration{Node: 4}))
		c.Node(4).ReplaceDisk()
		c.Node(4).Start()
		c.AwaitFenced(1, 4, false, time.Minute)
		c.Want("a new broker with the same ID", newTopicUses4(c, "new", 3), true)
	})
}
