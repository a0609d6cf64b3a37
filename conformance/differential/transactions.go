package main

import (
	"fmt"
	"log"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A transactor is a transactional producer that uses transaction version 2 or an older one. It occasionally uses the
// other version, or another producer's identity.
type transactor struct {
	*target
	id        int64
	epoch     int16
	sequences map[[2]int32]int32 // by partition and epoch
	rejected  [2]bool            // a batch for the partition has been rejected
	written   [2]bool            // a batch for the partition has been accepted
	reused    bool               // a transaction of version 1 has ended in the current epoch
}

// An identity is the producer ID, epoch and transaction version that a request uses.
type identity struct {
	id     int64
	epoch  int16
	modern bool
}

const strangerID = 1 << 40

func transactions(s *target) func() string {
	x, modern := &transactor{target: s, id: strangerID + 1, sequences: map[[2]int32]int32{}}, pick(s, false, true)
	return func() string {
		c := identity{mostly(s, x.id, x.id, strangerID), mostly(s, x.epoch, max(0, x.epoch-1), max(0, x.epoch-2), x.epoch+1), mostly(s, modern, modern, !modern)}
		do := pick(s, x.init, x.add, x.add, x.addOffsets, x.produce, x.produce, x.produce, x.commit, x.end, x.end)
		if x.id > strangerID {
			do = pick(s, x.init, do)
		}
		what, code := do(c)
		if code == kerr.TransactionAbortable.Code {
			code = kerr.InvalidTxnState.Code // Kafka returns either, depending on the versions of other clients' requests
		}
		return fmt.Sprintf("%s stranger=%t epoch=%d: %s | %s", what, c.id >= strangerID, c.epoch, nameOf(code), x.state())
	}
}

func (s *target) transaction() kmsg.DescribeTransactionsResponseTransactionState {
	return call[*kmsg.DescribeTransactionsResponse](s, 0, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{s.name}}).TransactionStates[0]
}

func (x *transactor) state() string {
	await("markers", func() bool { return !strings.HasPrefix(x.transaction().State, "Prepare") })
	d := x.transaction()
	var in []int32
	for _, t := range d.Topics {
		if t.Topic != x.name {
			t.Partitions = []int32{-1} // stands for the group's offsets partition
		}
		in = append(in, t.Partitions...)
	}
	slices.Sort(in)
	return fmt.Sprintf("%s epoch=%d in=%v ends=%v stable=%v offsets=%v", d.State, d.ProducerEpoch, in, x.ends(0), x.ends(1), x.offsets())
}

func (x *transactor) version(c identity, modern int16, older ...int16) int16 {
	if c.modern {
		return modern
	}
	return pick(x.target, older...)
}

func (x *transactor) init(c identity) (string, int16) {
	req := &kmsg.InitProducerIDRequest{TransactionalID: &x.name, TransactionTimeoutMillis: mostly[int32](x.target, 600_000, 0, 1<<30), ProducerID: -1, ProducerEpoch: -1}
	if x.IntN(2) == 0 && (c.epoch == x.epoch || x.transaction().State != "Ongoing") { // Kafka lets a zombie abort an ongoing transaction
		req.ProducerID, req.ProducerEpoch = c.id, c.epoch
		if x.id > strangerID {
			req.ProducerID = x.id // the stranger would become the previous producer of the new transactional ID
		}
		x.intentional = x.isLateRetry(c)
	}
	v := x.version(c, 5, 3, 4)
	var resp *kmsg.InitProducerIDResponse
	await("an epoch", func() bool {
		resp = call[*kmsg.InitProducerIDResponse](x.target, v, req)
		return resp.ErrorCode != kerr.ConcurrentTransactions.Code && resp.ErrorCode != kerr.CoordinatorLoadInProgress.Code
	})
	if resp.ErrorCode == 0 {
		x.id, x.epoch = resp.ProducerID, resp.ProducerEpoch
		x.reused = false
	}
	return fmt.Sprintf("init v%d new=%t timeout=%d got=%d", v, req.ProducerID < 0, req.TransactionTimeoutMillis, resp.ProducerEpoch), resp.ErrorCode
}

// isLateRetry reports whether Kafka takes a request for a retry although a transaction has ended since. gregor fences it.
func (x *transactor) isLateRetry(c identity) bool {
	return x.reused && c.id == x.id && c.epoch == x.epoch-1
}

func (x *transactor) add(c identity) (string, int16) {
	v, p := pick[int16](x.target, 1, 3), mostly(x.target, x.Int32N(2), partitions)
	return fmt.Sprintf("add v%d %d", v, p), call[*kmsg.AddPartitionsToTxnResponse](x.target, v, &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: x.name, ProducerID: c.id, ProducerEpoch: c.epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: x.name, Partitions: []int32{p}}},
	}).Topics[0].Partitions[0].ErrorCode
}

func (x *transactor) addOffsets(c identity) (string, int16) {
	v := pick[int16](x.target, 1, 4)
	return fmt.Sprintf("add offsets v%d", v), call[*kmsg.AddOffsetsToTxnResponse](x.target, v, &kmsg.AddOffsetsToTxnRequest{
		TransactionalID: x.name, ProducerID: c.id, ProducerEpoch: c.epoch, Group: x.name,
	}).ErrorCode
}

func (x *transactor) produce(c identity) (string, int16) {
	v, p, inside := x.version(c, 12, 9, 11), x.Int32N(2), mostly(x.target, true, true, false)
	c.epoch = min(c.epoch, x.epoch)
	key := [2]int32{p, int32(c.epoch)}
	next := x.sequences[key]
	sequence := mostly(x.target, next, max(0, next-1), next+1)
	b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: c.id, Epoch: c.epoch, BaseSequence: sequence}, Transactional: inside})
	if err := b.Append(record.Record{Timestamp: time.Now().UnixMilli()}); err != nil {
		log.Fatal(err)
	}
	a := call[*kmsg.ProduceResponse](x.target, v, &kmsg.ProduceRequest{TransactionID: &x.name, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: x.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p, Records: b.Build()}}},
	}}).Topics[0].Partitions[0]
	x.intentional = x.rejected[p] && (a.ErrorCode == kerr.OutOfOrderSequenceNumber.Code || a.ErrorCode == 0 && sequence > next)
	if next == 0 && sequence > 0 { // gregor rejects this as the first batch of a log, and accepts it after only a marker
		x.intentional = x.intentional || a.BaseOffset == 0 || a.ErrorCode == kerr.OutOfOrderSequenceNumber.Code && !x.written[p]
	}
	x.written[p] = x.written[p] || a.ErrorCode == 0
	x.rejected[p] = x.rejected[p] || a.ErrorCode != 0
	if a.ErrorCode == 0 {
		x.sequences[key] = max(next, sequence+1)
	}
	return fmt.Sprintf("produce v%d %d transactional=%t sequence=%d at=%d", v, p, inside, sequence, a.BaseOffset), a.ErrorCode
}

func (x *transactor) commit(c identity) (string, int16) {
	v, generation := x.version(c, 5, 3, 4), mostly[int32](x.target, -1, 1)
	return fmt.Sprintf("commit v%d generation=%d", v, generation), call[*kmsg.TxnOffsetCommitResponse](x.target, v, &kmsg.TxnOffsetCommitRequest{
		TransactionalID: x.name, ProducerID: c.id, ProducerEpoch: c.epoch, Group: x.name, Generation: generation,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: x.name, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1 + x.Int64N(99)}}}},
	}).Topics[0].Partitions[0].ErrorCode
}

func (x *transactor) end(c identity) (string, int16) {
	v, commit := x.version(c, 5, 1, 4), x.IntN(2) == 0
	before := x.transaction()
	resp := call[*kmsg.EndTxnResponse](x.target, v, &kmsg.EndTxnRequest{TransactionalID: x.name, ProducerID: c.id, ProducerEpoch: c.epoch, Commit: commit})
	aborted := before.State == "CompleteAbort" && c.id == before.ProducerID && c.epoch == before.ProducerEpoch-1
	if v >= 5 && commit && aborted && resp.ErrorCode == kerr.InvalidTxnState.Code {
		resp.ErrorCode = kerr.ProducerFenced.Code // Kafka 4.4 lacks the fix of KAFKA-20785
	}
	x.intentional = v >= 5 && x.isLateRetry(c)
	if resp.ErrorCode == 0 && c.epoch == x.epoch && (v >= 5 || before.State == "Ongoing") {
		x.reused = v < 5
	}
	x.epoch = max(x.epoch, resp.ProducerEpoch)
	return fmt.Sprintf("end v%d commit=%t got=%d", v, commit, resp.ProducerEpoch), resp.ErrorCode
}
