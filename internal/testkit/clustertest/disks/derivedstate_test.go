package disks

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// leadWithCorruption restarts node 1 with a corrupt second batch, and makes it the topic's leader again.
func leadWithCorruption(c *harness.TestCluster, name string) {
	c.Helper()
	c.Stop(1)
	c.CorruptSecondBatch(1, name)
	c.Start(1)
	c.AwaitISR(1, name, 2, time.Minute)
	c.Must(c.ElectPreferred(1, name))
	c.AwaitLeader(1, name, 1, time.Minute)
}

// startWithCommits writes three batches to __consumer_offsets. Group g commits offset 3 in the first, and 7 in the second.
func startWithCommits(t *testing.T, replicas ...int32) *harness.TestCluster {
	c := harness.Start(t, 3)
	c.AddBroker()
	time.Sleep(time.Second)
	c.CreateTopic(topic.ConsumerOffsets, replicas...)
	c.CreateTopic("t", 3)
	client := c.FastClient()
	defer client.Close()
	c.Commit(client, "g", 3)
	c.Commit(client, "g", 7)
	c.Commit(client, "other", 1)
	time.Sleep(10 * time.Second)
	return c
}

// offsetOfG returns the committed offset of group g, or the error.
func offsetOfG(c *harness.TestCluster, node int) any {
	req := &kmsg.OffsetFetchRequest{Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	resp := harness.Request[*kmsg.OffsetFetchResponse](c, node, 9092, 7, req)
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	return resp.Topics[0].Partitions[0].Offset
}

func TestGroupCoordinatorWaitsForRepair(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithCommits(t, 1, 4)
		leadWithCorruption(c, topic.ConsumerOffsets)
		c.Want("first response", offsetOfG(c, 1), 7)
	})
}

// The log does not verify the batches that it has written since the startup.
func TestCoordinatorFindsCorruptionOfNewBatches(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithCommits(t, 4, 1, 2)
		c.CorruptSecondBatch(1, topic.ConsumerOffsets)
		c.Stop(4)
		c.AwaitLeader(1, topic.ConsumerOffsets, 1, time.Minute)
		c.Want("first response", offsetOfG(c, 1), 7)
	})
}

func TestCoordinatorReloadsAfterLateRepair(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithCommits(t, 1, 4)
		c.Stop(4)
		c.Stop(1)
		c.CorruptSecondBatch(1, topic.ConsumerOffsets)
		c.Start(1)
		c.AwaitLeader(1, topic.ConsumerOffsets, 1, time.Minute)
		epoch := c.FirstPartition(1, topic.ConsumerOffsets).LeaderEpoch
		c.Want("while the other replica may return", offsetOfG(c, 1), kerr.CoordinatorLoadInProgress)
		time.Sleep(30 * time.Second)
		c.Want("after the timeout", offsetOfG(c, 1), 3)
		c.Start(4)
		time.Sleep(15 * time.Second)
		c.Want("after the repair", offsetOfG(c, 1), 7)
		c.Want("leader epoch", c.FirstPartition(1, topic.ConsumerOffsets).LeaderEpoch, epoch)
	})
}

func TestCoordinatorDoesNotWaitForLostBatch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithCommits(t, 1)
		c.Stop(1)
		c.CorruptSecondBatch(1, topic.ConsumerOffsets)
		c.Start(1)
		c.AwaitLeader(1, topic.ConsumerOffsets, 1, time.Minute)
		c.Want("the only replica", offsetOfG(c, 1), 3)
		c.Must(c.Reassign(1, topic.ConsumerOffsets, []int32{2, 1}))
		time.Sleep(time.Minute)
		c.Must(c.ElectPreferred(1, topic.ConsumerOffsets))
		c.AwaitLeader(2, topic.ConsumerOffsets, 2, time.Minute)
		c.Want("one of two replicas without the batch", offsetOfG(c, 2), 3)
	})
}

// The corrupt batch adds a partition to an open transaction.
func TestTransactionCoordinatorWaitsForRepair(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.CreateTopic(topic.TransactionState, 1, 2)
		c.CreateTopic("t", 3)
		x := &harness.Transactor{TestCluster: c, Coordinator: 1, Leader: 3, ID: c.InitProducer(1).ID}
		c.WantCode("AddPartitionsToTxn", x.Add(3, 0, 0), nil)
		c.WantCode("Produce", x.Write(11, 0, 0), nil)
		other := &kmsg.InitProducerIDRequest{TransactionalID: new("y"), TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}
		c.WantCode("InitProducerId", harness.Request[*kmsg.InitProducerIDResponse](c, 1, 9092, 5, other).ErrorCode, nil)
		leadWithCorruption(c, topic.TransactionState)
		x.End(4, 0, true)
		c.Want("the record and its marker", len(c.Batches(3, harness.T0)), 2)
	})
}

// Compaction passes a segment while the tombstone of key a in it is corrupt. The tombstone of b is in a later segment.
func TestDeletedKeysStayDeletedAfterRepair(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "log.cleanup.policy=compact log.roll.ms=10000 log.cleaner.min.cleanable.ratio=0 log.cleaner.delete.retention.ms=20000 log.cleaner.backoff.ms=2000")
		c.AddBroker()
		time.Sleep(time.Second)
		c.CreateTopic("t", 1, 4)
		write := func(value []byte, keys ...string) {
			client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.DisableIdempotentWrite())
			defer client.Close()
			for _, key := range keys {
				c.Must(client.ProduceSync(c.Context(), kgo.KeySliceRecord([]byte(key), value)).FirstErr())
			}
		}
		value := []byte("value")
		compact := func() {
			for range 4 {
				write(value, "filler")
				time.Sleep(12 * time.Second)
			}
		}
		write(value, "a")
		write(nil, "a")
		write(value, "b", "kept")
		c.Stop(4)
		c.Stop(1)
		c.CorruptSecondBatch(1, "t")
		c.Start(1)
		time.Sleep(time.Minute)
		write(nil, "b")
		compact()
		c.Start(4)
		compact()
		compact()
		var keys []string
		for _, b := range c.Batches(1, harness.T0) {
			for r, err := range b.Records() {
				c.Must(err)
				if string(r.Key) != "filler" {
					keys = append(keys, string(r.Key)+"="+string(r.Value))
				}
			}
		}
		c.Want("keys", strings.Join(keys, " "), "kept=value")
	})
}
