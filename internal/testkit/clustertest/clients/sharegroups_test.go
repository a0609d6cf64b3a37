package clients

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestShareGroup(t *testing.T) {
	withCluster(t, 1, "share.coordinator.state.topic.num.partitions=1", func(f *fixture) {
		ctx, beginning := f.Context(), &admin.Position{}
		f.createTopic("t", 2, 1)
		f.produce("t", 3, 1)
		start, err := f.admin.PrepareShareGroup(ctx, "g", []string{"t"}, nil)
		f.must(err)
		f.equal(start, admin.ShareStart{Skipped: 3})

		f.commit("classic", "t", admin.ResetOptions{To: beginning})
		f.fails(errorOf(f.admin.PlanReset(ctx, "classic", admin.ResetOptions{To: beginning, Share: true})), nil, "is a classic group")
		f.commit("g", "t", admin.ResetOptions{To: beginning, Share: true})
		f.commit("g", "t:0", admin.ResetOptions{Shift: 1})
		g := f.describeGroup("g")
		f.equal([]any{g.Type, g.State, g.Partitions[0].Committed, g.Totals.Lag}, []any{"share", "Empty", int64(1), int64(2)})
		start, err = f.admin.PrepareShareGroup(ctx, "g", []string{"t"}, beginning)
		f.must(err)
		f.equal(start, admin.ShareStart{Resumed: 1})

		// The lag leaves out an acknowledged record that follows one in flight.
		member := f.kafka(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
		fetched := member.PollFetches(ctx).Records()
		f.equal(len(fetched), 2)
		fetched[1].Ack(kgo.AckAccept)
		f.must(member.FlushAcks(ctx))
		g = f.describeGroup("g")
		f.equal(g.Members[0].Assigned, map[string][]int32{"t": {0, 1}})
		f.equal([]any{g.Partitions[0].Committed, g.Partitions[0].Lag, g.Partitions[0].Members}, []any{int64(1), int64(1), []string{g.Members[0].ID}})
		f.fails(errorOf(f.admin.PlanReset(ctx, "g", admin.ResetOptions{To: beginning})), kerr.NonEmptyGroup, "stop its consumers")
		f.fails(errorOf(f.admin.DeleteOffsets(ctx, "g", "t")), kerr.NonEmptyGroup, "stop its consumers")
		f.createTopic("u", 1, 1)
		f.fails(errorOf(f.admin.PrepareShareGroup(ctx, "g", []string{"u"}, beginning)), kerr.NonEmptyGroup, "cannot set where the group starts")
		member.Close()

		f.fails(errorOf(f.admin.PreviewDeleteOffsets(ctx, "g", "t:1")), nil, "only for whole topics")
		changes, err := f.admin.PreviewDeleteGroups(ctx, "g")
		f.must(err)
		f.equal(*changes[0].Old, "2 start offsets")
		deleted, err := f.admin.DeleteOffsets(ctx, "g", "t", "u")
		f.must(err)
		f.equal(deleted, []topic.Partition{{Topic: "t"}, {Topic: "t", Partition: 1}})
		f.equal(len(f.describeGroup("g").Partitions), 0)
		f.must(errorOf(f.admin.DeleteGroups(ctx, "g")))
		f.fails(errorOf(f.admin.DescribeGroup(ctx, "g")), admin.ErrNoGroup, `group "g"`)
	})
}

func TestStreamsGroup(t *testing.T) {
	withCluster(t, 1, "group.streams.initial.rebalance.delay.ms=0", func(f *fixture) {
		ctx, client := f.Context(), f.kafka()
		f.createTopic("in", 2, 1)
		f.produce("in", 1, 1)
		kadm.NewClient(client).FindGroupCoordinators(ctx, "app") // creates __consumer_offsets
		f.settle()
		req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		req.Group, req.MemberID, req.ProcessID, req.RebalanceTimeoutMillis = "app", "m", new("p"), 60000
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"in"}, RepartitionSinkTopics: []string{"app-r"}},
			{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "app-r"}}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "app-c"}}},
		}}
		heartbeat := func() {
			resp, err := req.RequestWith(ctx, client.Broker(1))
			f.must(err)
			f.must(kerr.ErrorForCode(resp.ErrorCode))
			req.MemberEpoch, req.Topology = resp.MemberEpoch, nil
			time.Sleep(2 * time.Second)
		}
		for range 4 {
			heartbeat()
		}
		g := f.describeGroup("app")
		f.equal(g.Topology.Topics, []admin.TopologyTopic{{Topic: "app-c", Role: "changelog", Partitions: 2}, {Topic: "app-r", Role: "repartition", Partitions: 2}, {Topic: "in", Role: "source", Partitions: 2}})
		f.equal(g.Members[0].Streams.Active, map[string][]int32{"0": {0, 1}, "1": {0, 1}})
		f.equal([]any{g.Type, len(g.Partitions), g.Partitions[0].Member}, []any{"streams", 4, "m"})
		f.fails(errorOf(f.admin.PlanReset(ctx, "app", admin.ResetOptions{Topics: []string{"in"}, To: &admin.Position{}})), nil, `assigned to member "m"`)

		req.MemberEpoch = -1
		heartbeat()
		f.commit("app", "app-r:0", admin.ResetOptions{To: &admin.Position{}})
		f.commit("app", "in:0", admin.ResetOptions{To: &admin.Position{}})
		plan, err := f.admin.PlanReset(ctx, "app", admin.ResetOptions{To: new(admin.End())})
		f.must(err)
		f.equal(plan.Changes, []admin.OffsetChange{{Topic: "in", To: 1}, {Topic: "in", Partition: 1, From: admin.Unknown}})
		deleted, err := f.admin.DeleteOffsets(ctx, "app", "in")
		f.must(err)
		f.equal(deleted, []topic.Partition{{Topic: "in"}})
		f.must(errorOf(f.admin.DeleteGroups(ctx, "app")))
	})
}

func TestGroupViewNeedsClusterAction(t *testing.T) {
	withCluster(t, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", func(f *fixture) {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.UnknownTags.Set(extension.GroupViewTag, []byte("g"))
		resp, err := req.RequestWith(f.Context(), f.kafka())
		f.must(err)
		f.equal([]int{int(resp.ErrorCode), resp.UnknownTags.Len()}, []int{int(kerr.ClusterAuthorizationFailed.Code), 0})
	})
}
