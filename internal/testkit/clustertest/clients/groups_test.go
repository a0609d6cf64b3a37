package clients

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// commit resets a group's offsets in a topic, which may be given as TOPIC:0,1.
func (f *fixture) commit(group, topic string, o admin.ResetOptions) {
	f.Helper()
	o.Topics = []string{topic}
	plan, err := f.admin.PlanReset(f.Context(), group, o)
	f.must(err)
	f.must(f.admin.ResetOffsets(f.Context(), plan))
}

// to returns the options of a reset to a position.
func (f *fixture) to(position string) admin.ResetOptions {
	f.Helper()
	p, err := admin.ParsePosition(position, time.Now())
	f.must(err)
	return admin.ResetOptions{To: &p}
}

// join adds a member that never commits to a group, and waits for its assignment.
func (f *fixture) join(group, topic string, opts ...kgo.Opt) {
	f.kafka(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.ClientID("app"))...)
	time.Sleep(15 * time.Second)
}

func (f *fixture) describeGroup(id string) *admin.Group {
	f.Helper()
	g, err := f.admin.DescribeGroup(f.Context(), id)
	f.must(err)
	return g
}

func TestDescribeGroupLag(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.fails(errorOf(f.admin.DescribeGroup(f.Context(), "g")), admin.ErrNoGroup, `group "g"`)
		f.createTopic("t", 2, 1)
		began := time.Now()
		f.produce("t", 5, 1)
		f.commit("g", "t", f.to("2"))
		time.Sleep(time.Until(began.Add(time.Minute + 500*time.Millisecond)))
		f.equal(f.describeGroup("g"), &admin.Group{Group: "g", Type: "classic", State: "Empty", Coordinator: 1, Partitions: []*admin.GroupPartition{
			{Topic: "t", Partition: 0, Committed: 2, End: 5, Lag: 3, LagSeconds: 58}, {Topic: "t", Partition: 1},
		}, Totals: &admin.GroupTotals{Partitions: 2, Lag: 3, LagSeconds: 58}})

		// A partition without a committed offset is described, and a reset of the whole group includes it.
		f.commit("partial", "t:1", f.to("end"))
		g := f.describeGroup("partial")
		f.equal(g.Partitions, []*admin.GroupPartition{
			{Topic: "t", Committed: admin.Unknown, End: 5, Lag: admin.Unknown, LagSeconds: admin.Unknown}, {Topic: "t", Partition: 1},
		})
		f.equal(g.Totals, &admin.GroupTotals{Partitions: 2, LagAccuracy: admin.LowerBound, LagSecondsAccuracy: admin.LowerBound, Uncommitted: 1, UncommittedOffsets: 5})
		plan, err := f.admin.PlanReset(f.Context(), "partial", f.to("end"))
		f.must(err)
		f.equal(plan.Changes, []admin.OffsetChange{{Topic: "t", From: admin.Unknown, To: 5}, {Topic: "t", Partition: 1}})
	})
}

// A consumer that has read everything except a commit marker lags by one offset, but by no time.
func TestTransactionMarkerIsNoTimeLag(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.createTopic("t", 1, 1)
		f.must(f.beginTransaction("x", "t").EndTransaction(f.Context(), kgo.TryCommit))
		time.Sleep(time.Minute)
		f.commit("g", "t", f.to("1"))
		f.equal(f.describeGroup("g").Partitions, []*admin.GroupPartition{{Topic: "t", Committed: 1, End: 2, Lag: 1}})
	})
}

func TestGroupsWithMembers(t *testing.T) {
	for kind, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		t.Run(kind, func(t *testing.T) {
			withCluster(t, 1, "", func(f *fixture) {
				ctx := f.Context()
				f.createTopic("t", 1, 1)
				f.createTopic("other", 1, 1)
				f.join("g", "t", opts...)
				list, err := f.admin.ListGroups(ctx)
				f.must(err)
				f.equal(list, []admin.Group{{Group: "g", Type: kind, State: "Stable", Coordinator: 1, ProtocolType: "consumer"}})

				g := f.describeGroup("g")
				if g.Type != kind || g.Assignor == "" || len(g.Members) != 1 || g.Members[0].ClientID != "app" {
					f.Fatalf("got %+v, want a %s group with an assignor and one member", g, kind)
				}
				f.equal(g.Members[0].Assigned, map[string][]int32{"t": {0}})
				f.equal(g.Members[0].Subscribed, []string{"t"})
				f.equal(g.Partitions, []*admin.GroupPartition{{Topic: "t", Committed: admin.Unknown, Lag: admin.Unknown, LagSeconds: admin.Unknown, Member: g.Members[0].ID}})

				f.fails(errorOf(f.admin.PlanReset(ctx, "g", f.to("end"))), nil, "t-0: the partition is assigned to member")
				f.commit("g", "other", f.to("end"))
				deleted, err := f.admin.DeleteOffsets(ctx, "g", "t", "other")
				f.equal(deleted, []topic.Partition{{Topic: "other"}})
				f.fails(err, kerr.GroupSubscribedToTopic, "t-0")

				f.commit("idle", "t", f.to("end"))
				groups, err := f.admin.DeleteGroups(ctx, "g", "idle", "missing")
				f.equal(groups, []string{"idle"})
				f.fails(err, kerr.NonEmptyGroup, `group "g"`)
				f.fails(err, kerr.GroupIDNotFound, `group "missing"`)
				f.fails(errorOf(f.admin.DeleteOffsets(ctx, "idle", "t")), kerr.GroupIDNotFound, `group "idle"`)
			})
		})
	}
}

func TestPlanReset(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		ctx := f.Context()
		f.createTopic("t", 1, 1)
		f.createTopic("u", 2, 1)
		began := time.Now()
		f.produce("t", 10, 1)
		f.commit("g", "t", f.to("4"))
		file := func(text string) admin.ResetOptions {
			offsets, err := admin.ReadOffsets(strings.NewReader(text))
			f.must(err)
			return admin.ResetOptions{Offsets: offsets}
		}
		moved := func(to int64) admin.OffsetChange { return admin.OffsetChange{Topic: "t", From: 4, To: to} } // From shows that planning commits nothing
		clamped := func(to int64, at admin.Clamp, requested *int64) admin.OffsetChange {
			return admin.OffsetChange{Topic: "t", From: 4, To: to, Clamped: at, Requested: requested}
		}
		for _, c := range []struct {
			o    admin.ResetOptions
			want admin.OffsetChange
		}{
			{f.to("beginning"), moved(0)}, {f.to("end"), moved(10)}, {f.to("-3"), moved(7)}, {f.to("0s"), moved(10)},
			{f.to(fmt.Sprint("@", began.Add(5500*time.Millisecond).UnixMilli())), moved(6)},
			{admin.ResetOptions{Shift: 2}, moved(6)}, {file("t,0,8\n"), moved(8)},
			{f.to("99"), clamped(10, admin.ClampedToEnd, new(int64(99)))},
			{f.to("-12"), clamped(0, admin.ClampedToStart, new(int64(-2)))},
			{f.to("2100-01-01"), clamped(10, admin.ClampedToEnd, nil)},
			{admin.ResetOptions{Shift: -9}, clamped(0, admin.ClampedToStart, new(int64(-5)))},
			{admin.ResetOptions{Shift: 1<<63 - 1}, clamped(10, admin.ClampedToEnd, new(int64(1<<63-1)))},
			{file("t,0,80\n"), clamped(10, admin.ClampedToEnd, new(int64(80)))},
		} {
			plan, err := f.admin.PlanReset(ctx, "g", c.o)
			f.must(err)
			f.equal(plan.Changes, []admin.OffsetChange{c.want})
		}

		shift := func(topics ...string) admin.ResetOptions { return admin.ResetOptions{Topics: topics, Shift: 1} }
		f.fails(errorOf(f.admin.PlanReset(ctx, "g", shift("u:1"))), nil, "u-1: the group has no committed offset")
		f.fails(errorOf(f.admin.PlanReset(ctx, "g", shift("u:2"))), nil, "want partitions from 0 to 1")
		f.fails(errorOf(f.admin.PlanReset(ctx, "g", shift("missing"))), kerr.UnknownTopicOrPartition, `topic "missing"`)
		f.fails(errorOf(f.admin.PlanReset(ctx, "g", file("t,7,0\n"))), nil, "t-7: the partition does not exist")
		f.fails(errorOf(f.admin.PlanReset(ctx, "g", file("T,0,0\n"))), kerr.UnknownTopicOrPartition, "topic T: ")
		f.fails(errorOf(f.admin.PlanReset(ctx, "new", shift())), admin.ErrNoGroup, `group "new"`)
	})
}
