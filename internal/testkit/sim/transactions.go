package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	txnTopic    = "x"
	transactors = 2 // also the number of partitions of txnTopic
)

const transactionTimeout = 6 * time.Second

// requestVersions are the versions of the requests that select a version of the transaction protocol.
type requestVersions struct{ produce, offsetCommit, end int16 }

var (
	version1 = requestVersions{produce: 9, offsetCommit: 3, end: 3}
	version2 = requestVersions{produce: 12, offsetCommit: 5, end: 5}
)

func transactionalID(index int32) string { return fmt.Sprint("x", index) }

// A transactor is a transactional producer. Each of its transactions writes its own number to all partitions, and
// commits that number as the group's offset for one partition.
type transactor struct {
	*client
	s         *simulation
	id        string
	producer  record.Producer
	versions  requestVersions
	lateInits int // the InitProducerId requests of new instances that got no response, and may still fence the producer
	number    int64
	committed map[int64]bool // transactions that it tried to commit: true if the commit was acknowledged
}

// transact runs transactions until busy ends. Then it compares what consumers can read with what was acknowledged.
func (c *client) transact(busy context.Context, s *simulation) {
	ctx, x := s.ctx, &transactor{client: c, s: s, id: transactionalID(c.partition), committed: map[int64]bool{}}
	for x.init(ctx) && busy.Err() == nil {
		x.checkOffset(ctx)
		x.versions = version2
		// The first transactor keeps version 2, because the limits on the time without service assume its round trips.
		if c.partition > 0 && !s.plan.features.undelete && c.rng.IntN(2) == 0 {
			x.versions = version1
		}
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

// init starts a new instance of the producer, which takes over any open transaction.
func (x *transactor) init(ctx context.Context) bool {
	req := x.initRequest(record.Producer{ID: -1, Epoch: -1})
	for ctx.Err() == nil {
		resp, final := try(ctx, x.client, req, 5, initCode)
		switch {
		case resp == nil:
			x.lateInits++
		case final && resp.ErrorCode != 0:
			x.checker.violate("%s cannot get a producer epoch: error code %d", x.id, resp.ErrorCode)
			return false
		case final:
			x.producer = record.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch}
			return true
		}
	}
	return false
}

func (x *transactor) initRequest(p record.Producer) *kmsg.InitProducerIDRequest {
	return &kmsg.InitProducerIDRequest{
		TransactionalID:          &x.id,
		TransactionTimeoutMillis: int32(transactionTimeout.Milliseconds()),
		ProducerID:               p.ID,
		ProducerEpoch:            p.Epoch,
	}
}

func initCode(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode }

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

// runOne runs one transaction, and reports whether this instance of the producer continues.
func (x *transactor) runOne(ctx context.Context) bool {
	x.number++
	began := time.Now()
	err := x.writeAll(ctx)
	if err == nil && x.rng.IntN(10) == 0 {
		return false // the producer crashes
	}
	if err == nil {
		err = x.decide(ctx, began)
	}
	switch {
	case ctx.Err() != nil:
		return false
	case err != nil:
		return x.recover(ctx, err, began)
	case x.versions == version1:
		// A late EndTxn or marker of this version would end the next transaction of the same epoch.
		return x.survives(x.bump(ctx))
	}
	return true
}

// writeAll writes the records and the offset of a transaction.
func (x *transactor) writeAll(ctx context.Context) error {
	value := binary.BigEndian.AppendUint64([]byte(x.id), uint64(x.number))
	for p := range int32(transactors) {
		if err := x.write(ctx, txnTopic, p, nil, value); err != nil {
			return err
		}
	}
	if !x.s.plan.focused {
		if err := x.write(ctx, tableTopic, 0, fmt.Append(nil, x.id, "-", x.number), value); err != nil {
			return err
		}
	}
	if x.versions == version1 {
		add := &kmsg.AddOffsetsToTxnRequest{
			TransactionalID: x.id, ProducerID: x.producer.ID, ProducerEpoch: x.producer.Epoch, Group: groupName,
		}
		if _, err := insistOn(ctx, x.client, add, 3, func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode }); err != nil {
			return err
		}
	}
	_, err := insistOn(ctx, x.client, &kmsg.TxnOffsetCommitRequest{
		TransactionalID: x.id, ProducerID: x.producer.ID, ProducerEpoch: x.producer.Epoch, Group: groupName, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: txnTopic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: x.partition, Offset: x.number}}}},
	}, x.versions.offsetCommit, func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

// write writes the transaction's only batch for a partition.
func (x *transactor) write(ctx context.Context, name string, partition int32, key, value []byte) error {
	if err := x.add(ctx, name, partition); err != nil {
		return err
	}
	req := produceRequest(name, partition, record.BuilderOptions{Producer: &x.producer, Transactional: true}, key, value)
	req.TransactionID = &x.id
	_, err := insistOn(ctx, x.client, req, x.versions.produce, produceCode)
	return err
}

// add adds a partition to the transaction, unless its leader does that.
func (x *transactor) add(ctx context.Context, name string, partition int32) error {
	if x.versions != version1 {
		return nil
	}
	_, err := insistOn(ctx, x.client, &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: x.id, ProducerID: x.producer.ID, ProducerEpoch: x.producer.Epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: name, Partitions: []int32{partition}}},
	}, 3, func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

// decide commits or aborts a transaction that has written everything.
func (x *transactor) decide(ctx context.Context, began time.Time) error {
	commit := x.rng.IntN(4) > 0
	select {
	case released := <-x.s.holdEnd:
		<-released
	default:
	}
	err := x.end(ctx, commit)
	if commit {
		x.committed[x.number] = err == nil
	}
	if err != nil {
		return err
	}
	if !commit {
		x.checker.aborts.Add(1)
	}
	x.checker.recordServed(&x.checker.transactionServed, began)
	return nil
}

// end sends EndTxn, and adopts the epoch of the next transaction.
func (x *transactor) end(ctx context.Context, commit bool) error {
	req := &kmsg.EndTxnRequest{TransactionalID: x.id, ProducerID: x.producer.ID, ProducerEpoch: x.producer.Epoch, Commit: commit}
	resp, err := insistOn(ctx, x.client, req, x.versions.end, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	if err == nil && x.versions == version2 {
		x.producer = record.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch}
	}
	return err
}

// bump gets this instance of the producer a new epoch.
func (x *transactor) bump(ctx context.Context) error {
	resp, err := insistOn(ctx, x.client, x.initRequest(x.producer), 5, initCode)
	if err == nil {
		x.producer = record.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch}
	}
	return err
}

// recover continues after a transaction has failed, and reports whether that has succeeded. Only its timeout or a late
// InitProducerId may fail a transaction, and only the latter may end the producer.
func (x *transactor) recover(ctx context.Context, failure error, began time.Time) bool {
	mayHaveTimedOut := time.Since(began) >= transactionTimeout
	if !mayHaveTimedOut || !isFenced(failure) {
		return x.survives(failure)
	}
	var err error
	if x.versions == version2 && x.rng.IntN(2) == 0 {
		err = x.end(ctx, false)
	} else {
		err = x.bump(ctx)
	}
	if !x.survives(err) {
		return false
	}
	x.checkOffset(ctx)
	return true
}

// survives reports whether err is nil. Any other result is fatal for a producer, so a late InitProducerId must explain it.
func (x *transactor) survives(err error) bool {
	switch {
	case err == nil || x.s.ctx.Err() != nil:
	case isFenced(err) && x.lateInits > 0:
		x.lateInits--
	default:
		x.checker.violate("%s follows the protocol with %+v, but transaction %d fails: %v", x.id, x.producer, x.number, err)
	}
	return err == nil
}

func isFenced(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch)
}

// insistOn is retry for a caller that needs the error.
func insistOn[R kmsg.Response](ctx context.Context, c *client, req kmsg.Request, version int16, code func(R) int16) (R, error) {
	resp, ok := retry(ctx, c, req, version, code)
	switch {
	case ok:
		return resp, nil
	case ctx.Err() != nil:
		return resp, ctx.Err()
	}
	return resp, fmt.Errorf("%s version %d: %w", kmsg.NameForKey(req.Key()), version, kerr.ErrorForCode(code(resp)))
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
