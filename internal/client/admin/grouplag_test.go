package admin_test

import (
	"fmt"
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
				f.equal(g.Topics[0], admin.GroupTopic{Topic: "t", GroupTotals: admin.GroupTotals{Partitions: 2, Lag: int64(6 - n), LagSeconds: age, Uncommitted: 1}})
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
