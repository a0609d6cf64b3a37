package replication

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// A log without summaries has a long aborted transaction. Its scan delays neither the response nor another partition.
func TestFetchDoesNotWaitForTransactionScan(t *testing.T) {
	t.Parallel()
	for _, batches := range []int{400, 800} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 3)
			c.CreateTopic("t", 1)
			c.CreateTopic("other", 1)
			producer := c.FastClient(kgo.TransactionalID("x"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
			c.Must(producer.BeginTransaction())
			for range batches {
				c.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 8000)}).FirstErr())
			}
			c.Must(producer.EndTransaction(t.Context(), kgo.TryAbort))
			producer.Close()
			time.Sleep(time.Second)
			c.Stop(1)
			c.Must(c.Node(1).Disk.Remove("/data/" + checkpoint.CleanState))
			c.Start(1)
			c.Produce("t", "a")
			c.Produce("other", "a")

			var read atomic.Int64
			resume := make(chan struct{})
			time.AfterFunc(8*time.Second, func() { close(resume) })
			c.Node(1).Disk.SetHook(func(op vfs.Op) error {
				if op.Kind == vfs.OpRead && strings.HasPrefix(op.Name, "/data/t-0/") && read.Add(op.Size) > 1<<20 {
					<-resume
				}
				return nil
			})
			leader := c.FastClient(kgo.MaxVersions(kversion.V2_8_0())).Broker(1)
			fetch := func(maxWait, want time.Duration, topics ...string) kmsg.FetchResponseTopicPartition {
				t.Helper()
				req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
				req.MinBytes, req.MaxWaitMillis, req.IsolationLevel, p.PartitionMaxBytes = 1, int32(maxWait.Milliseconds()), 1, 20_000
				for _, name := range topics {
					req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: name, Partitions: []kmsg.FetchRequestTopicPartition{p}})
				}
				start := time.Now()
				resp, err := req.RequestWith(t.Context(), leader)
				c.Must(err)
				took := time.Since(start).Round(time.Second)
				if took != want {
					t.Errorf("fetch of %v with a wait of %v: took %v, want %v", topics, maxWait, took, want)
				}
				return resp.Topics[len(topics)-1].Partitions[0]
			}
			for _, maxWait := range []time.Duration{time.Second, 0} {
				if len(fetch(maxWait, 0, "t", "other").RecordBatches) == 0 {
					t.Error("the other partition has no records")
				}
			}
			p := fetch(time.Second, time.Second, "t")
			if p.ErrorCode != 0 || len(p.RecordBatches) > 0 || p.LastStableOffset != int64(batches+2) {
				t.Errorf("during the scan: got error %d, %d bytes, last stable offset %d", p.ErrorCode, len(p.RecordBatches), p.LastStableOffset)
			}
			p = fetch(0, 5*time.Second, "t")
			if p.ErrorCode != kerr.ReplicaNotAvailable.Code {
				t.Errorf("without long polling: got error %d, want REPLICA_NOT_AVAILABLE", p.ErrorCode)
			}
			p = fetch(9*time.Second, 2*time.Second, "t")
			if len(p.RecordBatches) == 0 || len(p.AbortedTransactions) != 1 {
				t.Errorf("after the scan: got %d bytes and aborted transactions %v", len(p.RecordBatches), p.AbortedTransactions)
			}
			time.Sleep(time.Minute)
			if read.Load() > int64(batches)*8000 {
				t.Errorf("read %d bytes for %d batches, want one scan of the headers", read.Load(), batches)
			}
		})
	}
}
