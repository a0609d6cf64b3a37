package console

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// groupsJoin adds a member that never commits to a group.
func (f *fixture) groupsJoin(group, clientID, topic string, opts ...kgo.Opt) {
	f.client(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.ClientID(clientID))...)
}

// groupsJoinStreams adds a member to a streams group that reads a topic, repartitions it and keeps a store.
func (f *fixture) groupsJoinStreams(group, topic string) {
	f.Helper()
	req, client := kmsg.NewPtrStreamsGroupHeartbeatRequest(), f.client()
	req.Group, req.MemberID, req.ProcessID, req.RebalanceTimeoutMillis = group, "thread-1", new("process-1"), 60000
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{topic}, RepartitionSinkTopics: []string{group + "-repartition"}},
		{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: group + "-repartition"}}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: group + "-changelog"}}},
	}}
	for range 4 {
		resp, err := req.RequestWith(f.Context(), client.Broker(1))
		f.must(err)
		f.must(kerr.ErrorForCode(resp.ErrorCode))
		req.MemberEpoch, req.Topology = resp.MemberEpoch, nil
		time.Sleep(2 * time.Second)
	}
}

func TestGroupPages(t *testing.T) {
	withConsole(t, 1, "share.coordinator.state.topic.num.partitions=1 group.streams.initial.rebalance.delay.ms=0", func(f *fixture) {
		f.page("groups").shows("No groups", "gregor consume orders --group")
		f.createTopic("orders", 3)
		f.viewsFill("orders", 48*time.Hour, 100, 100, 100)
		f.viewsFill("orders", 2*time.Hour, 2000, 0, 50)
		f.viewsCommit("billing", "orders", 100, 100, 120)
		f.viewsCommit("search-indexer", "orders", 2100, 100, 150)
		f.viewsCommit("archive", "orders", 2090, 40)
		plan, err := f.admin.PlanReset(f.Context(), "mailer", admin.ResetOptions{Topics: []string{"orders"}, To: &admin.Position{}, Share: true})
		f.must(err)
		f.must(f.admin.ResetOffsets(f.Context(), plan))
		f.groupsJoin("billing", "billing-1", "orders", kgo.InstanceID("pod-0"))
		f.groupsJoin("search-indexer", "indexer", "orders", kgo.ServerSideBalancer())
		time.Sleep(15 * time.Second)
		f.groupsJoinStreams("fraud", "orders")

		f.page("groups").shows("Groups 5 Members 3 Total lag ≥ 4,450 Highest time lag ≥ 2 days",
			"archive classic Empty orders 0 ≥ 70 not counted: 150 offsets in 1 partition without a committed offset ≥ 2 days",
			"billing classic Stable orders 1 2,030 2 hours", "fraud streams", "fraud-repartition and 1 more 1 – not counted: 2350 offsets in 6 partitions", "mailer share Empty orders 0 2,350 2 days",
			"search-indexer consumer Stable orders 1 0 0 seconds")
		f.page("groups?sort=-lag").shows("without a committed offset – mailer", "2,350 2 days billing") // fraud may have as many unread records as mailer
		f.page("topic?name=orders").shows("archive classic Empty ≥ 70 not counted: 150 offsets")
		f.page("groups?show=share").shows("Groups 1", "mailer").hides("billing")
		var rows []admin.Group
		f.json("groups", &rows)
		for _, row := range rows {
			g, err := f.admin.DescribeGroup(f.Context(), row.Group)
			f.must(err)
			var twin admin.Group
			f.json(urlOf("group", "id", row.Group), &twin)
			f.viewsEqual([]any{row.Type, row.State, row.Totals, twin.Partitions}, []any{g.Type, g.State, g.Totals, g.Partitions})
		}

		billing := f.page("group?id=billing").shows("orders-0 billing-1 100 2100 2,000 2 hours Read from 100", "orders-1 billing-1 100 100 0 0 seconds caught up",
			"billing-1 static, instance pod-0", "orders 0–2 2,030", "Reset offsets")
		if !strings.Contains(billing.body, `href="messages?topic=orders&amp;partition=2&amp;from=120&amp;order=oldest"`) {
			f.Error("the page has no link to the next record of orders-2")
		}
		f.page("group?id=mailer").shows("Start offset", "already acknowledged", "No members.")
		f.page("group?id=fraud").shows("active 0_0 0_1 0_2 1_0 1_1 1_2", "process process-1", "0 orders fraud-repartition –", "fraud-changelog changelog 3")

		var deleted kadm.Offsets
		deleted.AddOffset("orders", 1, 65, -1)
		_, err = kadm.NewClient(f.client()).DeleteRecords(f.Context(), deleted)
		f.must(err)
		f.page("group?id=archive").shows("Read from 65 25 offsets deleted unread", "orders-2 unassigned – 150 – – no offset yet",
			"does not count 150 offsets in 1 partition without a committed offset")
		f.get("group?id=nobody").hasStatus(http.StatusNotFound)
	})
}

// Each group is at another offset of one partition.
func TestGroupsArePaged(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		const groups = 1005 // more than fit into one request
		f.createTopic("t", 1)
		f.viewsFill("t", time.Hour, groups)
		adm := kadm.NewClient(f.client())
		for n := range groups {
			var offsets kadm.Offsets
			offsets.AddOffset("t", 0, int64(n), -1)
			f.must(adm.CommitAllOffsets(f.Context(), fmt.Sprintf("g%04d", n), offsets))
		}
		f.page("groups?sort=lag").shows("Total lag 505,515", "Time lag g1004 classic Empty t 0 1 1 hour", "1–100 of 1,005 groups").hides("incomplete")
		var rows []admin.Group
		f.json("groups", &rows)
		f.viewsEqual(len(rows), groups)
		for n, g := range rows {
			f.viewsEqual([]int64{g.Totals.Lag, g.Totals.LagSeconds / 3600}, []int64{int64(groups - n), 1})
		}
		f.page("topic?name=t&group-page=11").shows("g1000", "1,001–1,005 of 1,005 groups")
	})
}

func TestPartitionRanges(t *testing.T) {
	got := partitionRanges(map[string][]int32{"b": {1}, "a": {7, 0, 2, 1, 9, 10}, "c": nil})
	if want := "a 0–2, 7, 9–10; b 1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
