package clustertest

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// corruptSecondBatch overwrites the end of the second batch in partition 0 of a topic.
func (c *testCluster) corruptSecondBatch(node int, name string) {
	c.Helper()
	c.corruptSecondBatchOf(node, "/data/"+name+"-0/"+segment.Name(0, segment.LogFile, ""))
}

func (c *testCluster) corruptSecondBatchOf(node int, path string) {
	c.Helper()
	disk := c.Node(node).Disk
	data, err := vfs.ReadFile(disk, path, 1<<20)
	c.Must(err)
	first, err := record.First(data)
	c.Must(err)
	second, err := record.First(data[first.Size():])
	c.Must(err)
	f, err := disk.OpenFile(path, os.O_RDWR, 0)
	c.Must(err)
	_, err = f.WriteAt([]byte("rot"), int64(first.Size()+second.Size()-3))
	c.Must(errors.Join(err, f.Close()))
}

// leadWithCorruption restarts node 1 with a corrupt second batch, and makes it the topic's leader again.
func (c *testCluster) leadWithCorruption(name string) {
	c.Helper()
	c.Stop(1)
	c.corruptSecondBatch(1, name)
	c.Start(1)
	c.awaitISR(1, name, 2, time.Minute)
	c.Must(c.electPreferred(1, name))
	c.awaitLeader(1, name, 1, time.Minute)
}

// startWithCommits writes three batches to __consumer_offsets. Group g commits offset 3 in the first, and 7 in the second.
func startWithCommits(t *testing.T, replicas ...int32) *testCluster {
	c := startCluster(t, 3)
	c.addBroker()
	time.Sleep(time.Second)
	c.createTopic(topic.ConsumerOffsets, replicas...)
	c.createTopic("t", 3)
	client := c.client()
	defer client.Close()
	c.commit(client, "g", 3)
	c.commit(client, "g", 7)
	c.commit(client, "other", 1)
	time.Sleep(10 * time.Second)
	return c
}

// offsetOfG returns the committed offset of group g, or the error.
func (c *testCluster) offsetOfG(node int) any {
	req := &kmsg.OffsetFetchRequest{Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	resp := request[*kmsg.OffsetFetchResponse](c, node, 9092, 7, req)
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	return resp.Topics[0].Partitions[0].Offset
}

func TestGroupCoordinatorWaitsForRepair(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithCommits(t, 1, 4)
		c.leadWithCorruption(topic.ConsumerOffsets)
		c.want("first response", c.offsetOfG(1), 7)
	})
}

// The log does not verify the batches that it has written since the startup.
func TestCoordinatorFindsCorruptionOfNewBatches(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithCommits(t, 4, 1, 2)
		c.corruptSecondBatch(1, topic.ConsumerOffsets)
		c.Stop(4)
		c.awaitLeader(1, topic.ConsumerOffsets, 1, time.Minute)
		c.want("first response", c.offsetOfG(1), 7)
	})
}

func TestCoordinatorReloadsAfterLateRepair(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithCommits(t, 1, 4)
		c.Stop(4)
		c.Stop(1)
		c.corruptSecondBatch(1, topic.ConsumerOffsets)
		c.Start(1)
		c.awaitLeader(1, topic.ConsumerOffsets, 1, time.Minute)
		epoch := c.partition(1, topic.ConsumerOffsets).LeaderEpoch
		c.want("while the other replica may return", c.offsetOfG(1), kerr.CoordinatorLoadInProgress)
		time.Sleep(30 * time.Second)
		c.want("after the timeout", c.offsetOfG(1), 3)
		c.Start(4)
		time.Sleep(15 * time.Second)
		c.want("after the repair", c.offsetOfG(1), 7)
		c.want("leader epoch", c.partition(1, topic.ConsumerOffsets).LeaderEpoch, epoch)
	})
}

func TestCoordinatorDoesNotWaitForLostBatch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithCommits(t, 1)
		c.Stop(1)
		c.corruptSecondBatch(1, topic.ConsumerOffsets)
		c.Start(1)
		c.awaitLeader(1, topic.ConsumerOffsets, 1, time.Minute)
		c.want("the only replica", c.offsetOfG(1), 3)
		c.Must(c.reassign(1, topic.ConsumerOffsets, []int32{2, 1}))
		time.Sleep(time.Minute)
		c.Must(c.electPreferred(1, topic.ConsumerOffsets))
		c.awaitLeader(2, topic.ConsumerOffsets, 2, time.Minute)
		c.want("one of two replicas without the batch", c.offsetOfG(2), 3)
	})
}

// The corrupt batch adds a partition to an open transaction.
func TestTransactionCoordinatorWaitsForRepair(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.createTopic(topic.TransactionState, 1, 2)
		c.createTopic("t", 3)
		x := &transactor{testCluster: c, coordinator: 1, leader: 3, id: c.initProducer(1).ID}
		c.wantCode("AddPartitionsToTxn", x.add(3, 0, 0), nil)
		c.wantCode("Produce", x.write(11, 0, 0), nil)
		other := &kmsg.InitProducerIDRequest{TransactionalID: new("y"), TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}
		c.wantCode("InitProducerId", request[*kmsg.InitProducerIDResponse](c, 1, 9092, 5, other).ErrorCode, nil)
		c.leadWithCorruption(topic.TransactionState)
		x.end(4, 0, true)
		c.want("the record and its marker", len(c.batches(3, t0)), 2)
	})
}

// Compaction passes a segment while the tombstone of key a in it is corrupt. The tombstone of b is in a later segment.
func TestDeletedKeysStayDeletedAfterRepair(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, "log.cleanup.policy=compact log.roll.ms=10000 log.cleaner.min.cleanable.ratio=0 log.cleaner.delete.retention.ms=20000 log.cleaner.backoff.ms=2000")
		c.addBroker()
		time.Sleep(time.Second)
		c.createTopic("t", 1, 4)
		write := func(value []byte, keys ...string) {
			client := c.client(kgo.DefaultProduceTopic("t"), kgo.DisableIdempotentWrite())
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
		c.corruptSecondBatch(1, "t")
		c.Start(1)
		time.Sleep(time.Minute)
		write(nil, "b")
		compact()
		c.Start(4)
		compact()
		compact()
		var keys []string
		for _, b := range c.batches(1, t0) {
			for r, err := range b.Records() {
				c.Must(err)
				if string(r.Key) != "filler" {
					keys = append(keys, string(r.Key)+"="+string(r.Value))
				}
			}
		}
		c.want("keys", strings.Join(keys, " "), "kept=value")
	})
}
