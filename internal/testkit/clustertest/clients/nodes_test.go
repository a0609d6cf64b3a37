package clients

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestElectLeaders(t *testing.T) {
	withCluster(t, 3, "auto.leader.rebalance.enable=false", func(f *fixture) {
		ctx := f.Context()
		// The partitions are on two brokers without a vote, so that both can be down.
		f.cluster.AddBroker()
		f.cluster.AddBroker()
		f.createTopic("t", 2, 2)
		drain, err := f.admin.PlanDrain(ctx, 1, 2, 3)
		f.must(err)
		f.must(f.admin.Reassign(ctx, drain, admin.ReassignOptions{}))
		before := f.describeTopic("t").Partitions[0]
		preferred, other := before.Replicas[0], before.Replicas[1]
		elect := func(unclean bool, old, elected int32) {
			f.Helper()
			plan, err := f.admin.PlanElections(ctx, unclean, f.selections("t:0")...)
			f.must(err)
			f.must(f.admin.ElectLeaders(ctx, plan))
			list, err := f.admin.DescribeTopics(ctx, "t")
			f.must(err)
			f.equal([]int32{plan.Elections[0].Old, plan.Elections[0].New, list[0].Partitions[0].Leader}, []int32{old, elected, elected})
		}

		f.cluster.Node(int(preferred)).Stop()
		f.settle()
		f.fails(errorOf(f.admin.PlanElections(ctx, false)), kerr.PreferredLeaderNotAvailable, "t-0")
		f.cluster.Node(int(preferred)).Start()
		time.Sleep(10 * time.Second)
		elect(false, other, preferred)

		f.cluster.Node(int(other)).Stop()
		f.settle()
		f.cluster.Node(int(preferred)).Stop()
		f.settle()
		f.fails(errorOf(f.admin.PlanElections(ctx, true)), kerr.EligibleLeadersNotAvailable, "t-0, t-1")
		f.cluster.Node(int(other)).Start()
		f.settle()
		elect(true, -1, other)
	})
}

func TestUnregister(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		ctx := f.Context()
		f.cluster.AddBroker()
		f.fails(errorOf(f.admin.PlanUnregisterBroker(ctx, 7, false)), nil, "broker 7 is not registered: want one of [1 2 3 4]")
		f.fails(errorOf(f.admin.PlanUnregisterBroker(ctx, 4, false)), nil, "broker 4 is online")
		f.fails(errorOf(f.admin.PlanUnregisterController(ctx, 2, false)), nil, "node 2 is a voter")
		f.createTopic("t", 4, 1)
		f.fails(errorOf(f.admin.PlanUnregisterBroker(ctx, 4, false)), nil, "broker 4 still has 1 replica:")
		f.must(errorOf(f.admin.DeleteTopics(ctx, "t")))
		f.cluster.Node(4).Stop()
		f.settle()
		plan, err := f.admin.PlanUnregisterBroker(ctx, 4, false)
		f.must(err)
		f.must(f.admin.Unregister(ctx, plan))
		f.settle()
		f.fails(errorOf(f.admin.PlanUnregisterBroker(ctx, 4, false)), nil, "want one of [1 2 3]")
		f.fails(f.admin.Unregister(ctx, &admin.Unregistration{Node: 7, Controller: true}), nil, "controller 7 is not registered")
	})
}

// A broker that was killed stays online until its session expires.
func TestAwaitUnregisterBroker(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.cluster.AddBroker()
		ctx, cancel := context.WithTimeout(f.Context(), 1250*time.Millisecond)
		defer cancel()
		f.fails(errorOf(f.admin.AwaitUnregisterBroker(ctx, 4)), context.DeadlineExceeded, "broker 4 is still online")
		f.cluster.Node(4).Kill()
		plan, err := f.admin.AwaitUnregisterBroker(f.Context(), 4)
		f.must(err)
		f.must(f.admin.Unregister(f.Context(), plan))
	})
}

func TestUpdateFeatures(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		ctx := f.Context()
		level := func() int16 {
			list, err := f.admin.ListFeatures(ctx)
			f.must(err)
			return list[slices.IndexFunc(list, func(f admin.Feature) bool { return f.Name == "group.version" })].Level
		}
		for i, o := range []admin.FeatureOptions{{Levels: map[string]int16{"group.version": 0}, Downgrade: true}, {Release: admin.HighestLevel}} {
			plan, err := f.admin.PlanFeatures(ctx, o)
			f.must(err)
			f.settle()
			f.equal([]int{plan.Changed(), int(level())}, []int{1, 1 - i})
			f.must(f.admin.UpdateFeatures(ctx, plan))
			f.equal(int(level()), i)
		}
		f.fails(errorOf(f.admin.PlanFeatures(ctx, admin.FeatureOptions{Release: 21, Downgrade: true})), kerr.InvalidUpdateVersion, "might delete metadata")
	})
}
