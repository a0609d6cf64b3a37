package clients

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// Each record is larger than a fetch's limit for its partition, and each group is at another offset.
func TestSummarizeGroups(t *testing.T) {
	withCluster(t, 1, "share.coordinator.state.topic.num.partitions=1", func(f *fixture) {
		f.createTopic("t", 2, 1)
		f.createTopic("u", 1, 1)
		producer := f.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()))
		began := time.Now()
		for n := range 6 {
			for _, name := range []string{"t", "u"} {
				r := &kgo.Record{Topic: name, Value: make([]byte, 40<<10), Timestamp: began.Add(time.Duration(n-10) * time.Hour)}
				f.must(producer.ProduceSync(f.Context(), r).FirstErr())
			}
		}
		for n := range 7 {
			var offsets kadm.Offsets
			offsets.AddOffset("t", 0, int64(n), -1)
			offsets.AddOffset("u", 0, 5, -1)
			f.must(kadm.NewClient(producer).CommitAllOffsets(f.Context(), fmt.Sprint("g", n), offsets))
		}
		f.commit("share", "t", admin.ResetOptions{To: &admin.Position{}, Share: true})
		f.join("with-classic-member", "t")
		f.join("with-consumer-member", "t", kgo.ServerSideBalancer())

		times := new(admin.RecordTimes)
		for range 2 { // the second call reuses the timestamps
			time.Sleep(time.Minute)
			list, incomplete, err := f.admin.SummarizeGroups(f.Context(), admin.LagOptions{Seconds: true, Times: times})
			f.must(err)
			f.must(incomplete)
			f.equal(len(list), 10)
			for n, g := range list[:6] {
				age := int64(time.Since(began).Seconds()) + int64(10-n)*3600
				f.equal(g.Topics[0], admin.GroupTopic{Topic: "t", Partitions: 2, Lag: int64(6 - n), LagSeconds: age, Uncommitted: 1})
			}
			for _, g := range list {
				one := f.describeGroup(g.Group.Group)
				f.equal([]any{g.Type, g.State, g.MemberCount, g.Totals}, []any{one.Type, one.State, len(one.Members), one.Totals})
			}
		}

		list, _, err := f.admin.SummarizeGroups(f.Context(), admin.LagOptions{Topic: "u"})
		f.must(err)
		f.equal(len(list), 7)
		f.equal(list[0].Partitions, []*admin.GroupPartition{{Topic: "u", Committed: 5, End: 6, Lag: 1, LagSeconds: admin.Unknown}})
	})
}

// A total that leaves out a slow leader's partitions would tell a script that the group has caught up.
func TestDescribeGroupWaitsForSlowLeader(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.createTopic("t", 3, 3)
		producer := f.kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for p := range int32(3) {
			f.must(producer.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Partition: p}).FirstErr())
		}
		f.commit("g", "t", admin.ResetOptions{To: &admin.Position{}})
		slow := int(f.describeGroup("g").Coordinator)%3 + 1
		f.cluster.Cut(slow, gregortest.Clients)
		time.AfterFunc(8*time.Second, f.cluster.Heal)
		totals := f.describeGroup("g").Totals
		f.equal([]any{totals.Lag, totals.Unavailable}, []any{int64(3), 0})
	})
}

func TestFutureTimestampHasNoAge(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.createTopic("t", 1, 1)
		f.must(f.kafka().ProduceSync(f.Context(), &kgo.Record{Topic: "t", Timestamp: time.Now().Add(40 * time.Minute)}).FirstErr())
		f.commit("g", "t", f.to("0"))
		f.equal(f.describeGroup("g").Totals, &admin.GroupTotals{Partitions: 1, Lag: 1, LagSeconds: admin.Unknown, LagSecondsAccuracy: admin.NotKnown})
	})
}

// Two of three brokers stay in the metadata, but do not respond to the client.
func TestGroupQueriesDoNotWaitForHangingBrokers(t *testing.T) {
	withCluster(t, 3, "offsets.topic.num.partitions=3", func(f *fixture) {
		f.createTopic("t", 3, 3)
		producer := f.kafka()
		for p := range int32(3) {
			f.must(producer.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Partition: p}).FirstErr())
		}
		coordinated := map[int32]string{}
		for _, id := range []string{"a", "b", "c"} {
			f.commit(id, "t", f.to("0"))
			coordinated[f.describeGroup(id).Coordinator] = id
		}
		led := slices.IndexFunc(f.describeTopic("t").Partitions, func(p admin.Partition) bool { return p.Leader == 1 })
		f.cluster.Cut(2, gregortest.Clients)
		f.cluster.Cut(3, gregortest.Clients)
		promptly := func(query func()) {
			f.Helper()
			began := time.Now()
			query()
			if time.Since(began) > 4*time.Second {
				f.Errorf("the query took %v of virtual time", time.Since(began))
			}
		}
		partial := &admin.GroupTotals{Partitions: 3, Lag: 1, LagAccuracy: admin.LowerBound, LagSeconds: admin.Unknown, LagSecondsAccuracy: admin.NotKnown, Unavailable: 2}
		for range 3 { // franz-go takes turns among the brokers
			promptly(func() {
				list, err := f.admin.ListGroups(f.Context())
				f.equal(list, []admin.Group{{Group: coordinated[1], Type: "classic", State: "Empty", Coordinator: 1}})
				f.fails(err, nil, "cannot list the groups of broker 2")
				f.fails(err, nil, "did not respond within")
			})
			promptly(func() {
				list, incomplete, err := f.admin.SummarizeGroups(f.Context(), admin.LagOptions{})
				f.must(err)
				f.equal(list[0].Totals, partial)
				f.equal(errors.As(incomplete, new(admin.MissingGroupsError)), true)
			})
			promptly(func() {
				g, incomplete, err := f.admin.InspectGroup(f.Context(), coordinated[1])
				f.must(err)
				f.equal([]any{g.Totals.Lag, g.Totals.LagAccuracy, g.Totals.LagSecondsAccuracy}, []any{int64(1), admin.LowerBound, admin.LowerBound})
				f.fails(incomplete, nil, "offsets from broker 3")
				f.equal(admin.Unanswered(incomplete), true)
			})
			promptly(func() {
				_, _, err := f.admin.InspectGroup(f.Context(), coordinated[2])
				f.fails(err, nil, "the coordinator is broker 2")
			})
			promptly(func() {
				_, _, err := f.admin.AvoidHanging(f.Context(), coordinated[2])
				f.fails(err, nil, "the coordinator is broker 2")
			})
			promptly(func() {
				client, release, err := f.admin.AvoidHanging(f.Context(), coordinated[1])
				f.must(err)
				defer release()
				f.fails(errorOf(client.PlanReset(f.Context(), coordinated[1], f.to("end"))), nil, "has no leader")
				plan, err := client.PlanReset(f.Context(), coordinated[1], admin.ResetOptions{Topics: []string{fmt.Sprint("t:", led)}, To: &admin.Position{}})
				f.must(err)
				f.must(client.ResetOffsets(f.Context(), plan))
			})
		}
		f.cluster.Heal()
		f.settle()
		list, incomplete, err := f.admin.SummarizeGroups(f.Context(), admin.LagOptions{})
		f.must(errors.Join(err, incomplete))
		f.equal([]any{len(list), list[0].Totals.Lag, list[0].Totals.LagAccuracy}, []any{3, int64(3), admin.Exact})
	})
}

// No broker lists the groups of a partition of __consumer_offsets that has no leader.
func TestListGroupsReportsOfflineCoordinators(t *testing.T) {
	withCluster(t, 3, "offsets.topic.num.partitions=3 offsets.topic.replication.factor=1", func(f *fixture) {
		f.createTopic("t", 1, 3)
		for _, id := range []string{"a", "b", "c"} {
			f.commit(id, "t", f.to("0"))
		}
		f.cluster.Node(3).Kill()
		time.Sleep(time.Minute)
		list, err := f.admin.ListGroups(f.Context())
		f.equal(len(list), 2)
		f.fails(err, nil, "groups may be missing")
	})
}

// The coordinator of a share group waits for the leaders, which respond to it only slowly.
func TestShareGroupDuringOutage(t *testing.T) {
	withCluster(t, 3, "share.coordinator.state.topic.num.partitions=1", func(f *fixture) {
		f.createTopic("t", 3, 3)
		f.commit("classic", "t", f.to("0"))
		f.commit("share", "t", admin.ResetOptions{To: &admin.Position{}, Share: true})
		coordinator := int(f.describeGroup("share").Coordinator)
		client, err := admin.Connect(f.Context(), admin.Brokers{Addresses: f.cluster.Addrs()[coordinator-1 : coordinator], Dial: f.cluster.Dial})
		f.must(err)
		defer client.Close()
		for _, other := range []int{coordinator%3 + 1, (coordinator+1)%3 + 1} {
			f.cluster.Cut(other, gregortest.Clients)
			f.cluster.Delay(other, coordinator, func() time.Duration { return 1200 * time.Millisecond })
		}
		promptly := func() context.Context {
			ctx, cancel := context.WithTimeout(f.Context(), 4*time.Second) // of virtual time
			f.Cleanup(cancel)
			return ctx
		}
		list, _, err := client.SummarizeGroups(promptly(), admin.LagOptions{})
		f.must(err)
		if list[0].Totals == nil || list[0].Totals.Unavailable != 2 || list[1].Totals != nil && list[1].Totals.LagAccuracy == admin.Exact {
			f.Errorf("got %+v, want totals for the classic group, and no exact ones for the share group", list)
		}
		g, incomplete, err := client.InspectGroup(promptly(), "share")
		f.must(err)
		if g.State != "Empty" || g.Totals.LagAccuracy == admin.Exact || incomplete == nil {
			f.Errorf("got %+v with %+v and %v, want the state, and a lag that is not exact", g, g.Totals, incomplete)
		}
	})
}
