package clients

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
)

// The broker resolves the start of each range, so the test also covers its search by time within and across batches.
func TestTimeRangeEqualsPlainScan(t *testing.T) {
	batches := rapid.SliceOfN(rapid.SliceOfN(rapid.Int64Range(1, 30), 1, 4), 1, 8)
	withBroker(t, func(f *recordsFixture) {
		producer := f.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.AllowAutoTopicCreation())
		for seed := range 25 { // rapid.Check cannot run in a bubble, and a broker for each case would be slow
			name := fmt.Sprint("t", seed)
			from := rapid.Int64Range(0, 20).Example(seed)
			to := from + rapid.Int64Range(0, 20).Example(-seed)
			var want []string
			for i, timestamps := range batches.Example(seed) {
				var batch []*kgo.Record
				for j, ms := range timestamps {
					value := fmt.Sprintf("%d.%d@%d", i, j, ms)
					batch = append(batch, &kgo.Record{Topic: name, Partition: int32(i % 2), Timestamp: time.UnixMilli(ms), Value: []byte(value)})
					if from <= ms && ms < to {
						want = append(want, value)
					}
				}
				f.must(producer.ProduceSync(f.Context(), batch...).FirstErr())
			}
			slices.Sort(want)
			o := records.ConsumeOptions{Topics: []string{name}, To: f.position(fmt.Sprint("@", to)), Tail: int64(seed % 2 * 100)}
			f.wantConsumed(o, fmt.Sprint("@", from), strings.Join(want, " "), nil)
		}
	})
}

func TestAssumeOrdered(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		producer := f.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.AllowAutoTopicCreation())
		for _, ms := range []int64{1, 9, 2} {
			f.must(producer.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Timestamp: time.UnixMilli(ms), Value: fmt.Append(nil, ms)}).FirstErr())
		}
		f.wantConsumed(records.ConsumeOptions{To: f.position("@5")}, "beginning", "1 2", nil)
		f.wantConsumed(records.ConsumeOptions{To: f.position("@5"), AssumeOrdered: true}, "beginning", "1", nil)
	})
}

func TestGroupToEnd(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.mustProduce(0, "a b")
		f.mustProduce(1, "x")
		o := records.ConsumeOptions{Group: "g", To: new(admin.End())}
		f.wantConsumed(o, "beginning", "a b x", nil)
		f.mustProduce(0, "c")
		f.wantConsumed(o, "beginning", "c", nil)
		f.wantConsumed(o, "beginning", "", nil)
		time.Sleep(5 * time.Second) // for a JoinGroup request that was abandoned
		groups, err := kadm.NewClient(f.client()).DescribeGroups(f.Context(), "g")
		f.must(err)
		f.wantMatch("state after a run without records", groups["g"].State, "^Empty$")
	})
}

// The other member commits only after a while, so the consumer must wait although it has read its own partition.
// It must neither deliver nor commit the records after the end.
func TestGroupToEndWaitsForOtherMembers(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.mustProduce(0, "a")
		f.mustProduce(1, "a")
		other := f.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		time.Sleep(10 * time.Second)
		time.AfterFunc(100*time.Millisecond, func() { f.mustProduce(0, "late"); f.mustProduce(1, "late") }) // during the rebalance
		time.AfterFunc(30*time.Second, func() { f.must(other.CommitRecords(f.Context(), other.PollRecords(f.Context(), 1).Records()...)) })
		f.wantConsumed(records.ConsumeOptions{Group: "g", To: new(admin.End())}, "beginning", "a", nil)
		committed, err := kadm.NewClient(other).FetchOffsets(f.Context(), "g")
		f.must(err)
		if got := []int64{committed["t"][0].At, committed["t"][1].At}; !slices.Equal(got, []int64{1, 1}) {
			f.Errorf("the consumer stopped at offsets %v, want [1 1]", got)
		}
	})
}
