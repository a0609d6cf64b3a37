package replication

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// A purgedTopic has three replicas of each partition.
type purgedTopic struct {
	client     *kgo.Client
	partitions int32
	end        int64 // of every partition
}

func newPurgedTopic(tb testing.TB, partitions int32) *purgedTopic {
	client := harness.Start(tb, 3).FastClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	if _, err := kadm.NewClient(client).CreateTopic(tb.Context(), partitions, 3, nil, "t"); err != nil {
		tb.Fatal(err)
	}
	return &purgedTopic{client: client, partitions: partitions}
}

// fill appends one record to every partition.
func (p *purgedTopic) fill(tb testing.TB) {
	var records []*kgo.Record
	for n := range p.partitions {
		records = append(records, &kgo.Record{Topic: "t", Partition: n})
	}
	if err := p.client.ProduceSync(tb.Context(), records...).FirstErr(); err != nil {
		tb.Fatal(err)
	}
	p.end++
}

// purge deletes all records, and checks that every replica has done so.
func (p *purgedTopic) purge(tb testing.TB) {
	var offsets kadm.Offsets
	for n := range p.partitions {
		offsets.AddOffset("t", n, p.end, -1)
	}
	results, err := kadm.NewClient(p.client).DeleteRecords(tb.Context(), offsets)
	if err != nil || len(results["t"]) != int(p.partitions) {
		tb.Fatalf("%d results: %v", len(results["t"]), err)
	}
	for _, r := range results["t"] {
		if r.Err != nil || r.LowWatermark != p.end {
			tb.Fatalf("got %+v, want the low watermark %d", r, p.end)
		}
	}
}

// DeleteRecords on idle partitions does not wait for replica.fetch.wait.max.ms to pass, let alone once per partition.
func TestDeleteRecordsOfManyPartitions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newPurgedTopic(t, 30)
		p.fill(t)
		time.Sleep(2100 * time.Millisecond)
		began := time.Now()
		p.purge(t)
		if time.Since(began) > 100*time.Millisecond {
			t.Errorf("DeleteRecords took %v", time.Since(began))
		}
	})
}

func BenchmarkDeleteRecords1000Partitions(b *testing.B) {
	p := newPurgedTopic(b, 1000)
	for b.Loop() {
		b.StopTimer()
		p.fill(b)
		b.StartTimer()
		p.purge(b)
	}
}
