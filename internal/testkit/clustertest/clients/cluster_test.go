package clients

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func (f *fixture) problemKinds() (kinds []admin.ProblemKind) {
	f.Helper()
	h, err := f.admin.Health(f.Context())
	f.must(err)
	for _, p := range h.Problems {
		kinds = append(kinds, p.Kind)
	}
	f.equal(h.Healthy(), kinds == nil)
	return kinds
}

func (f *fixture) describeCluster() *admin.Cluster {
	f.Helper()
	f.settle()
	c, err := f.admin.DescribeCluster(f.Context())
	f.must(err)
	return c
}

func (f *fixture) replicasPerNode() (counts []int) {
	f.Helper()
	for _, n := range f.describeCluster().Nodes {
		counts = append(counts, n.Replicas)
	}
	return counts
}

func TestConnectToStoppedBroker(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.cluster.Node(1).Stop()
		f.fails(errorOf(admin.Connect(f.Context(), f.brokers(""))), nil, "cannot connect to a broker at broker1:9092")
	})
}

func TestDescribeCluster(t *testing.T) {
	withCluster(t, 3, "broker.rack=r", func(f *fixture) {
		f.cluster.AddBroker()
		f.createTopic("t", 4, 2)
		c := f.describeCluster()
		if c.ID == "" || c.Partitions != 4 || len(c.Nodes) != 4 || c.Problems != nil {
			f.Fatalf("got %+v, want a healthy cluster of four nodes and four partitions", c)
		}
		var roles []admin.QuorumRole
		var replicas, inSync, leaders int
		for i, n := range c.Nodes {
			f.equal([]any{n.ID, n.Address, n.Rack}, []any{int32(i + 1), f.cluster.Addrs()[i], "r"})
			roles, replicas, inSync, leaders = append(roles, n.Quorum), replicas+n.Replicas, inSync+n.InSync, leaders+n.Leaders
		}
		slices.Sort(roles[:3])
		f.equal(roles, []admin.QuorumRole{admin.ActiveController, admin.Voter, admin.Voter, ""})
		f.equal([]int{replicas, inSync, leaders}, []int{8, 8, 4})
	})
}

func TestHealthAsNodesFail(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.createTopic("replicated", 1, 3)
		f.createTopic("single", 3, 1)
		h, err := f.admin.Health(f.Context())
		f.must(err)
		f.equal(len(h.Advice), 1) // one topic has a single replica; the defaults of the other are safe
		f.equal(h, &admin.Health{Brokers: 3, Voters: 3, Partitions: 4, Advice: h.Advice})

		f.cluster.Node(3).Kill()
		time.Sleep(30 * time.Second)
		f.equal(f.problemKinds(), []admin.ProblemKind{admin.OfflineBroker, admin.LaggingVoter, admin.Offline, admin.UnderReplicated})
		f.equal(f.describeCluster().Nodes[2], admin.Node{ID: 3, Quorum: admin.Voter, Replicas: 2, Fenced: true})
		f.fails(errorOf(f.admin.PlanRebalance(f.Context())), nil, "broker 3 has replicas but is offline")

		// Without a quorum, broker 2 cannot be fenced, so it is still listed but does not respond. Broker 1 does respond.
		f.cluster.Node(2).Kill()
		time.Sleep(30 * time.Second)
		f.equal(f.problemKinds(), []admin.ProblemKind{admin.NoController, admin.Unresponsive, admin.OfflineBroker, admin.Offline, admin.UnderReplicated})

		f.cluster.Start()
		time.Sleep(time.Minute)
		f.equal(f.problemKinds(), []admin.ProblemKind{})
	})
}

func TestDrainAndRebalance(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		ctx := f.Context()
		f.createTopic("t", 3, 2)
		f.fails(errorOf(f.admin.PlanDrain(ctx, 7)), nil, "node 7 is not an online broker")
		f.fails(errorOf(f.admin.PlanDrain(ctx, 2, 3)), nil, "add a broker first")
		plan, err := f.admin.PlanDrain(ctx, 3)
		f.must(err)
		f.equal(len(plan.Moves), 2)
		f.equal(f.replicasPerNode(), []int{2, 2, 2})

		f.must(f.admin.Reassign(ctx, plan, admin.ReassignOptions{Throttle: 1 << 20}))
		f.equal(f.replicasPerNode(), []int{3, 3, 0})
		f.equal(f.describeTopic("t").Configs, map[string]string{}) // the throttle is gone

		f.must(f.admin.Undrain(ctx, 3))
		plan, err = f.admin.PlanRebalance(ctx)
		f.must(err)
		f.must(f.admin.Reassign(ctx, plan, admin.ReassignOptions{}))
		f.equal(f.replicasPerNode(), []int{2, 2, 2})
		plan, err = f.admin.PlanRebalance(ctx)
		f.must(err)
		f.equal(plan.Moves, []admin.Move{})
	})
}

func TestFinishInterruptedReassignment(t *testing.T) {
	withCluster(t, 3, "replica.fetch.max.bytes=1100", func(f *fixture) {
		f.createTopic("t", 1, 1)
		f.produce("t", 5, 1000)
		source := f.describeTopic("t").Partitions[0].Leader
		plan, err := f.admin.PlanDrain(f.Context(), source)
		f.must(err)

		ctx, cancel := context.WithTimeout(f.Context(), 7*time.Second)
		defer cancel()
		var reports []admin.ReassignProgress
		err = f.admin.Reassign(ctx, plan, admin.ReassignOptions{Throttle: 100, Progress: func(p admin.ReassignProgress) {
			reports = append(reports, admin.ReassignProgress{Elapsed: p.Elapsed.Round(time.Second), Remaining: p.Remaining})
		}})
		f.fails(err, context.DeadlineExceeded, "")
		f.equal(reports, []admin.ReassignProgress{{Remaining: 1}, {Elapsed: 5 * time.Second, Remaining: 1}})
		repeated, err := f.admin.PlanDrain(f.Context(), source)
		f.must(err)
		f.equal([]any{repeated.Moves, repeated.Changes[source-1].After, repeated.Running}, []any{plan.Moves, admin.BrokerLoad{}, 1})
		f.equal(len(f.describeTopic("t").Configs), 2) // the leader and the follower throttle
		throttles, err := f.admin.PreviewFinishReassignments(f.Context())
		f.must(err)
		f.equal(len(throttles), 2+2*2) // and two rates on the source and on the target

		f.must(f.admin.FinishReassignments(f.Context(), admin.ReassignOptions{}))
		moved := f.describeTopic("t")
		f.equal(moved.Configs, map[string]string{})
		f.equal([]any{moved.Partitions[0].Replicas, moved.Partitions[0].End}, []any{plan.Moves[0].To, int64(5)})
	})
}

func TestChangeVoters(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		ctx := f.Context()
		upgrade, err := f.admin.PlanDynamicVoters(ctx)
		f.must(err)
		f.must(f.admin.UpdateFeatures(ctx, upgrade))
		f.fails(errorOf(f.admin.AddVoter(ctx, 3, "")), nil, "node 3 is already a voter")
		f.fails(errorOf(f.admin.AddVoter(ctx, 7, "")), nil, "node 7 is not an observer")
		f.fails(errorOf(f.admin.AddVoter(ctx, 7, "host:9093")), nil, "want NAME://host:port")
		f.fails(errorOf(f.admin.RemoveVoter(ctx, 7)), nil, "node 7 is not a voter")

		nodes := f.describeCluster().Nodes
		id := nodes[slices.IndexFunc(nodes, func(n admin.Node) bool { return n.Quorum == admin.Voter })].ID
		change, err := f.admin.RemoveVoter(ctx, id)
		f.must(err)
		f.equal(change, &admin.VoterChange{Node: id, Voters: 2})
		f.equal(f.describeCluster().Nodes[id-1].Quorum, admin.QuorumRole(""))

		change, err = f.admin.AddVoter(ctx, id, "")
		f.must(err)
		f.equal(change, &admin.VoterChange{Node: id, Voters: 3})
		f.equal(f.describeCluster().Nodes[id-1].Quorum, admin.Voter)
	})
}
