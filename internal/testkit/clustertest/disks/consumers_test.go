package disks

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const consumerWait = 8 * time.Second

// consumerFetch describes what a consumer of t-0 gets at an offset: the base offsets of the batches, the high watermark, and
// whether the broker has waited.
func consumerFetch(c *harness.TestCluster, node int, offset int64, change ...func(*kmsg.FetchRequest)) string {
	req := harness.FetchRequest(harness.T0, offset)
	req.MinBytes, req.MaxWaitMillis = 1, int32(consumerWait.Milliseconds())
	for _, f := range change {
		f(req)
	}
	began := time.Now()
	p := harness.Request[*kmsg.FetchResponse](c, node, 9092, 12, req).Topics[0].Partitions[0]
	if err := kerr.TypedErrorForCode(p.ErrorCode); err != nil {
		return err.Message
	}
	var bases []int64
	for b, err := range record.Batches(p.RecordBatches) {
		if err == nil {
			bases = append(bases, b.BaseOffset())
		}
	}
	return fmt.Sprintf("%v of %d, waited %t", bases, p.HighWatermark, time.Since(began) >= consumerWait)
}

func TestConsumersPassOverLostOffsets(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"delete", "compact"} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 1, harness.WithHTTP, "log.cleaner.enable=false log.flush.interval.ms=9223372036854775807")
			c.CreateFilled(1)
			writeBack(c, 1)
			c.Produce("t", "lost", "lost")
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", policy)
			cutPower(c, 1)
			c.Start(1)
			wantEndAtLoss := func() {
				c.Want("from the start", consumerFetch(c, 1, 0), "[0 1 2] of 3, waited false")
				c.Want("at the loss", consumerFetch(c, 1, 3), "[] of 3, waited true")
				c.Want("inside the loss", consumerFetch(c, 1, 4), "[] of 4, waited true")
				c.Want("latest offset", harness.Request[*kmsg.ListOffsetsResponse](c, 1, 9092, 4, latestOfT0()).Topics[0].Partitions[0].Offset, 3)
				c.Want("latest offset in the metrics", c.Metric(1, `kafka_topic_partition_current_offset{topic="t",partition="0"}`), 3.0)
				c.Want("batches of a copy", len(c.Batches(1, harness.T0)), 4)
			}
			wantEndAtLoss()
			c.Stop(1)
			c.Start(1)
			wantEndAtLoss()

			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", "delete")
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "segment.ms", "1")
			time.Sleep(time.Second)
			c.Produce("t", "new")
			c.Want("at the loss, after a write", consumerFetch(c, 1, 3), "[1000000005] of 1000000006, waited false")
		})
	}
}

func latestOfT0() *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}}},
	}}
}

func TestMinBytesDelaysOnlyTheEndOfTheLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1)
		c.CreateFilled(1)
		wantsMuch := func(req *kmsg.FetchRequest) { req.MinBytes = 1 << 20 }
		takesLittle := func(req *kmsg.FetchRequest) { req.Topics[0].Partitions[0].PartitionMaxBytes = 1500 }
		c.Want("at the end", consumerFetch(c, 1, 0, wantsMuch), "[0 1 2] of 3, waited true")
		c.Want("with a backlog", consumerFetch(c, 1, 0, wantsMuch, takesLittle), "[0] of 3, waited false")

		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "segment.ms", "1")
		waiting := make(chan string)
		go func() { waiting <- consumerFetch(c, 1, 0, wantsMuch) }()
		time.Sleep(time.Second)
		c.Produce("t", "in a new segment")
		c.Want("a fetch that waits while the log rolls", strings.HasSuffix(<-waiting, "waited false"), true)
		c.Want("in a sealed segment", consumerFetch(c, 1, 0, wantsMuch), "[0 1 2] of 4, waited false")
	})
}

func TestRepairDelaysItsReader(t *testing.T) {
	t.Parallel()
	f := func(corrupt []int, want string) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 3)
			c.CreateFilled(1, 2, 3)
			c.Stop(1, 2, 3)
			for _, node := range corrupt {
				c.CorruptBatch(node, 1)
			}
			c.Start(1, 2, 3)
			c.AwaitISR(1, "t", 3, time.Minute)
			c.ElectPreferred(1, "t")
			c.AwaitLeader(1, "t", 1, time.Minute)
			c.Want(fmt.Sprint("corrupt on ", corrupt), consumerFetch(c, 1, 1), want)
		})
	}
	f([]int{1}, "[1 2] of 3, waited false")
	f([]int{1, 2, 3}, "CORRUPT_MESSAGE")
}

func TestFollowerOutsideTheISRServesNoConsumer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 1, "replica.lag.time.max.ms=3000")
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "a")
		time.Sleep(time.Second)
		c.Want("in sync", consumerFetch(c, 3, 0), "[0] of 1, waited false")
		c.Link(3, 1).Cut()
		produced := make(chan int16)
		go func() { produced <- c.ProduceBatch(1, 0) }()
		c.Want("a fetch that waits while it leaves the ISR", consumerFetch(c, 3, 1), "NOT_LEADER_FOR_PARTITION")
		<-produced
		c.Want("out of sync", consumerFetch(c, 3, 0), "NOT_LEADER_FOR_PARTITION")
		inRack := harness.FetchRequest(harness.T0, 0)
		inRack.Rack = "c"
		redirected := harness.Request[*kmsg.FetchResponse](c, 3, 9092, 12, inRack).Topics[0].Partitions[0]
		c.Want("error, records and preferred replica with a rack", fmt.Sprint(redirected.ErrorCode, len(redirected.RecordBatches), redirected.PreferredReadReplica), "0 0 1")
		c.Network.Heal()
		c.AwaitISR(3, "t", 3, time.Minute)
		time.Sleep(time.Second)
		c.Want("in sync again", consumerFetch(c, 3, 0), "[0 1] of 2, waited false")
	})
}
