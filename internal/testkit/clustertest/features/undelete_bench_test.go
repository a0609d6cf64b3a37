package features

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// BenchmarkUndelete100Partitions measures on the host's disk the time from the start of an undelete until a client has the end
// offsets of all partitions. delete-ms is the time of the deletion.
func BenchmarkUndelete100Partitions(b *testing.B) {
	const partitions, recordSize = 100, 8 << 10
	for _, size := range []int{recordSize, 8 << 20} {
		b.Run(fmt.Sprint(size>>10, "KiB each"), func(b *testing.B) {
			must := func(err error) {
				b.Helper()
				if err != nil {
					b.Fatal(err)
				}
			}
			ctx := b.Context()
			node, err := gregor.Start(ctx, gregor.Options{DataDir: b.TempDir(), Listen: "127.0.0.1:0", Set: []string{"gregor.undelete.grace.ms=3600000"}})
			must(err)
			defer node.Close(ctx)
			client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.ProducerBatchCompression(kgo.NoCompression()))
			must(err)
			defer client.Close()
			operator, err := admin.Connect(ctx, admin.Brokers{Addresses: []string{node.Addr()}})
			must(err)
			defer operator.Close()
			_, err = kadm.NewClient(client).CreateTopic(ctx, partitions, 1, map[string]*string{"segment.bytes": new("1048576")}, "t")
			must(err)
			for p := range int32(partitions) {
				var records []*kgo.Record
				for range size / recordSize {
					records = append(records, &kgo.Record{Topic: "t", Partition: p, Value: make([]byte, recordSize)})
				}
				must(client.ProduceSync(ctx, records...).FirstErr())
			}
			var deleting time.Duration
			for b.Loop() {
				b.StopTimer()
				began := time.Now()
				_, err := operator.DeleteTopics(ctx, "t")
				must(err)
				deleting += time.Since(began)
				b.StartTimer()
				t, err := operator.FindDeletedTopic(ctx, "t", uuid.Zero)
				must(err)
				_, err = operator.UndeleteTopic(ctx, t, admin.UndeleteOptions{})
				must(err)
				described, err := operator.DescribeTopics(ctx, "t")
				must(err)
				for _, p := range described[0].Partitions {
					if p.End != int64(size/recordSize) {
						b.Fatalf("partition %d ends at %d, want %d", p.Partition, p.End, size/recordSize)
					}
				}
			}
			b.ReportMetric(float64(deleting.Milliseconds())/float64(b.N), "delete-ms")
		})
	}
}
