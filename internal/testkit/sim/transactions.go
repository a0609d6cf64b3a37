package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	txnTopic    = "x"
	transactors = 2 // also the number of partitions of txnTopic
)

func transactionalID(index int32) string { return fmt.Sprint("x", index) }

// A transactor is a transactional producer. Each of its transactions writes its own number to all partitions, and
// commits that number as the group's offset for one partition.
type transactor struct {
	*client
	s         *simulation
	id        string
	producer  record.Producer
	number    int64
	committed map[int64]bool // transactions that it tried to commit: true if the commit was acknowledged
}

// transact runs transactions until busy ends. Then it compares what consumers can read with what was acknowledged.
func (c *client) transact(busy context.Context, s *simulation) {
	ctx, x := s.ctx, &transactor{client: c, s: s, id: transactionalID(c.partition), committed: map[int64]bool{}}
	for x.init(ctx) && busy.Err() == nil {
		x.checkOffset(ctx)
		for busy.Err() == nil && x.runOne(ctx) {
			select {
			case <-time.After(upTo(c.rng, 2*produceInterval)):
			case <-s.skipPause:
			}
		}
	}
	if ctx.Err() == nil {
		x.audit(ctx)
	}
}

func (x *transactor) init(ctx context.Context) bool {
	req := &kmsg.InitProducerIDRequest{TransactionalID: &x.id, TransactionTimeoutMillis: 6000, ProducerID: -1, ProducerEpoch: -1}
	resp, ok := retry(ctx, x.client, req, 5, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	if ok {
		x.producer = record.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch}
	} else if ctx.Err() == nil {
		x.checker.violate("%s cannot get a producer epoch: error code %d", x.id, resp.ErrorCode)
	}
	return ok
}

// checkOffset checks that the group's offset is not that of an aborted transaction. The next commit would hide that.
func (x *transactor) checkOffset(ctx context.Context) {
	if x.number == 0 {
		return
	}
	offset, ok := x.client.committed(ctx, txnTopic)
	if _, requested := x.committed[offset]; ok && offset >= 0 && !requested {
		x.checker.violate("the group has the offset of transaction %d of %s, which was aborted", offset, x.id)
	}
}

// runOne runs one transaction, and reports whether the producer can continue. If not, the caller initializes a new
// epoch, which takes over any open transaction.
func (x *transactor) runOne(ctx context.Context) bool {
	x.number++
	began, value := time.Now(), binary.BigEndian.AppendUint64([]byte(x.id), uint64(x.number))
	for p := range int32(transactors) {
		if !x.write(ctx, txnTopic, p, nil, value) {
			return false
		}
	}
	if !x.s.plan.focused && !x.write(ctx, tableTopic, 0, fmt.Append(nil, x.id, "-", x.number), value) {
		return false
	}
	_, ok := retry(ctx, x.client, &kmsg.TxnOffsetCommitRequest{
		TransactionalID: x.id, ProducerID: x.producer.ID, ProducerEpoch: x.producer.Epoch, Group: groupName, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: txnTopic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: x.partition, Offset: x.number}}}},
	}, 5, func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	if !ok || x.rng.IntN(10) == 0 {
		return false
	}
	end := &kmsg.EndTxnRequest{TransactionalID: x.id, ProducerID: x.producer.ID, ProducerEpoch: x.producer.Epoch, Commit: x.rng.IntN(4) > 0}
	select {
	case released := <-x.s.holdEnd:
		<-released
	default:
	}
	resp, ok := retry(ctx, x.client, end, 5, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	if end.Commit {
		x.committed[x.number] = ok
	}
	if ok {
		if !end.Commit {
			x.checker.aborts.Add(1)
		}
		x.producer.Epoch = resp.ProducerEpoch
		x.checker.recordServed(&x.checker.transactionServed, began)
	}
	return ok
}

func (x *transactor) write(ctx context.Context, name string, partition int32, key, value []byte) bool {
	req := produceRequest(name, partition, record.BuilderOptions{Producer: &x.producer, Transactional: true}, key, value)
	req.TransactionID = &x.id
	_, ok := retry(ctx, x.client, req, 12, produceCode)
	return ok
}

func produceCode(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }

func (x *transactor) audit(ctx context.Context) {
	select { // until all nodes know the leaders
	case <-x.s.leadersKnown:
	case <-time.After(faultMax):
	}
	seen, last := x.read(ctx, 0), int64(-1)
	for _, n := range seen {
		if _, requested := x.committed[n]; !requested || n <= last {
			x.checker.violate("transaction %d of %s is read after transaction %d (commit requested: %t)", n, x.id, last, requested)
		}
		last = n
	}
	for n, acknowledged := range x.committed {
		if acknowledged && !slices.Contains(seen, n) {
			x.checker.violate("transaction %d of %s is lost", n, x.id)
		}
	}
	offset, _ := x.client.committed(ctx, txnTopic)
	if other := x.read(ctx, 1); !slices.Equal(seen, other) || offset != last {
		x.checker.violate("the transactions of %s are not atomic: one partition has %v, the other has %v, and the group's offset is %d", x.id, seen, other, offset)
	}
	x.checker.transactions.Add(int64(len(seen)))
	x.checker.audits.Add(1)
}

// read returns the numbers of x's committed transactions in a partition. It waits for open transactions to end.
func (x *transactor) read(ctx context.Context, p int32) []int64 {
	return numbersOf(x.id, x.readPartition(ctx, txnTopic, p, 10, true))
}

// numbersOf returns the numbers of a transactor's transactions among the records.
func numbersOf(id string, records []*kgo.Record) (numbers []int64) {
	for _, r := range records {
		if number, own := bytes.CutPrefix(r.Value, []byte(id)); own {
			numbers = append(numbers, int64(binary.BigEndian.Uint64(number)))
		}
	}
	return numbers
}

// readPartition is readFrom for a partition that starts at offset 0. It returns nil if the read fails.
func (c *client) readPartition(ctx context.Context, name string, p int32, version int16, committed bool) []*kgo.Record {
	records, _ := c.readFrom(ctx, topic.Partition{Topic: name, Partition: p}, 0, version, committed)
	return records
}

// readFrom reads a partition from an offset up to its high watermark. With version 10 of Fetch only the leader responds, with later
// ones any replica does.
func (c *client) readFrom(ctx context.Context, p topic.Partition, offset int64, version int16, committed bool) (records []*kgo.Record, ok bool) {
	req, isolation := fetchRequest(p.Topic, p.Partition, offset, 1<<20), kgo.ReadUncommitted()
	if committed {
		req.IsolationLevel, isolation = 1, kgo.ReadCommitted()
	}
	for at := &req.Topics[0].Partitions[0].FetchOffset; ; {
		resp, ok := retry(ctx, c, req, version, fetchCode)
		if !ok {
			return nil, false
		}
		got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: *at, IsolationLevel: isolation}, &resp.Topics[0].Partitions[0], nil, nil)
		records = append(records, got.Records...)
		*at = next
		if next >= got.HighWatermark {
			return records, true
		}
	}
}
