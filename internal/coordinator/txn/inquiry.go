package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An Inquiry asks a broker whether its coordinator will end transactions that are open in partitions. A leader sends it
// for the transactions that it finds after a restart. It names producer IDs, because a log has no transactional IDs.
type Inquiry struct {
	Shards       map[int32]int32   `json:"shards"` // the leader epoch of each partition of __transaction_state to consult
	Transactions []OpenTransaction `json:"transactions"`
}

// An OpenTransaction is a transaction as the leader of one of its partitions sees it.
type OpenTransaction struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	ProducerID    int64  `json:"producerId"`
	ProducerEpoch int16  `json:"producerEpoch"`
	IdleMs        int64  `json:"idleMs"` // the producer has not written to the partition for at least this long
	Gap           bool   `json:"gap"`    // the partition has lost offsets since the transaction began
	Intact        bool   `json:"intact"` // there is no such gap, and the log was loaded after a clean shutdown
}

// Where returns the partition in which the transaction is open.
func (o OpenTransaction) Where() topic.Partition {
	return topic.Partition{Topic: o.Topic, Partition: o.Partition}
}

// A Status is what some shards know about an OpenTransaction. The highest status of all shards applies to the cluster.
// The values are sent between brokers.
type Status int8

// The statuses. Only the shard that has the producer ID returns one of the last four.
const (
	NotFound    Status = iota // the shards are loaded, and none has the producer ID
	Unknowable                // a shard has skipped corrupt offsets, or its broker does not serve inquiries
	Unavailable               // a shard cannot respond yet; ask again
	Abandoned                 // the coordinator will not end the transaction, or not with its true outcome
	Tracked                   // the coordinator will end the transaction
	Committed                 // likewise, but its COMMIT would also cover what the producer writes until then
	Completed                 // a commit of transaction version 2 is complete, although the partition has not got its marker
)

// All returns the same status for every transaction of q.
func (q *Inquiry) All(s Status) []Status { return slices.Repeat([]Status{s}, len(q.Transactions)) }

// inquiryWait is how long Inquire waits for shards that are busy with a write.
const inquiryWait = time.Second

// Inquire returns the status of each transaction of q. If the coordinator has lost the start of its producer's current
// transaction, it adds the partition again, so that the transaction can still commit whole.
func (c *Coordinator) Inquire(ctx context.Context, q *Inquiry) []Status {
	statuses, asked := make([]Status, len(q.Transactions)), time.Now()
	raiseAll := func(to Status) {
		for i := range statuses {
			statuses[i] = max(statuses[i], to)
		}
	}
	byProducer := map[int64][]int{}
	for i, o := range q.Transactions {
		byProducer[o.ProducerID] = append(byProducer[o.ProducerID], i)
	}
	results, pending := make(chan map[int]Status, len(q.Shards)), 0 // a result is nil if its shard has stopped
	for partition, epoch := range q.Shards {
		err := c.runtime.SubmitIfComplete(partition, epoch, coordinator.Event[*shard]{
			Run: func(s *shard, step *coordinator.Step) {
				results <- s.inquire(step, q.Transactions, byProducer, asked)
			},
			Fail: func(error) { results <- nil },
		})
		switch {
		case err == nil:
			pending++
		case errors.Is(err, coordinator.ErrIncomplete):
			raiseAll(Unknowable)
		default:
			raiseAll(Unavailable)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, inquiryWait)
	defer cancel()
	for range pending {
		var found map[int]Status
		select {
		case found = <-results:
		case <-ctx.Done():
		}
		if found == nil {
			raiseAll(Unavailable)
		}
		for i, status := range found {
			statuses[i] = max(statuses[i], status)
		}
	}
	for i, o := range q.Transactions {
		if !c.o.HasPartition(o.Where()) { // a commit skips the partitions of a deleted topic, which may be undeleted
			statuses[i] = Unavailable
		}
	}
	return statuses
}

// inquire returns the statuses of the transactions whose producer IDs the shard has, by their index in list.
func (s *shard) inquire(step *coordinator.Step, list []OpenTransaction, byProducer map[int64][]int, asked time.Time) map[int]Status {
	found := map[int]Status{}
	for _, e := range s.ids {
		indexes := byProducer[e.Producer.ID]
		if indexes == nil {
			continue
		}
		next, learned := e.Transaction, false
		for _, i := range indexes {
			o := list[i]
			if _, changed := e.learn(o, step.NowMs()); changed {
				next, _ = next.learn(o, step.NowMs())
				learned, found[i] = true, Unavailable // until that is committed
			} else if o.Intact && e.loadedCommit == (Producer{o.ProducerID, o.ProducerEpoch + 1}) {
				found[i] = Completed
			} else {
				beganLater := e.began.After(asked.Add(-time.Duration(o.IdleMs) * time.Millisecond))
				found[i] = e.statusOf(o, beganLater && (o.Gap || !e.mayResume))
			}
		}
		if learned && !e.writing && !e.isPrepared() && !s.o.Frozen {
			s.o.Logger.Info("a partition knows more about a transactional ID than its coordinator, as can happen after a power loss",
				"id", e.ID, "producer", e.Producer.ID, "transaction_continues", next.loss != certainLoss)
			s.write(step, e, next, func(result) {})
		}
	}
	return found
}

// learn updates x from a transaction of the same producer ID, and reports whether that changes it. A prepared transaction
// must complete before it can change.
func (x Transaction) learn(o OpenTransaction, nowMs int64) (Transaction, bool) {
	switch bumps := int(x.Producer.Epoch) - int(o.ProducerEpoch); {
	case x.loss == certainLoss:
	case bumps < 0 && !x.isPrepared(): // completing a transaction does not bump the epoch again
		x.loss = certainLoss
		return x, true
	case bumps != 0 || x.loss == noLoss || x.Producer.isExhausted() || x.hasOpen(o.Where(), bumps):
	case x.version >= 2 || !o.Gap && !x.isPrepared(): // before version 2, a gap may have held the marker of o
		return x.withPartitions([]topic.Partition{o.Where()}, x.version, nowMs), true
	}
	return x, false
}

// statusOf compares x with a transaction of the same producer ID. beganLater means that x began after the producer's last
// write to the partition.
func (x Transaction) statusOf(o OpenTransaction, beganLater bool) Status {
	// Before transaction version 2, consecutive transactions have the same epoch. So x may be a later transaction than o, or a
	// commit that was completed before o began.
	mayBeOther := x.version < 2 && (beganLater || x.State == PrepareCommit && x.loss >= likelyLoss)
	if mayBeOther || !x.hasOpen(o.Where(), int(x.Producer.Epoch)-int(o.ProducerEpoch)) {
		return Abandoned
	}
	if x.version < 2 && x.State == PrepareCommit {
		return Committed
	}
	return Tracked
}

// hasOpen reports whether x has yet to end records in p whose epoch is lower than its own by bumps. EndTxn bumps the epoch
// from transaction version 2 on. A record of transaction.version 0 does not store that version, nor who has aborted.
func (x Transaction) hasOpen(p topic.Partition, bumps int) bool {
	if x.isPrepared() {
		return x.Has(p) && (bumps == 1 || bumps == 0 && x.version < 2)
	}
	return x.Has(p) && bumps == 0
}
