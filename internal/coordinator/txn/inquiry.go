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
	// Shards has the leader epoch of each partition of __transaction_state to consult.
	Shards       map[int32]int32   `json:"shards"`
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
	Completed                 // a commit of transaction version 2 is complete, but the partition lacks its marker
)

// All returns the same status for every transaction of q.
func (q *Inquiry) All(s Status) []Status { return slices.Repeat([]Status{s}, len(q.Transactions)) }

// inquiryWait is how long Inquire waits for shards that are busy with a write.
const inquiryWait = time.Second

// Inquire returns the status of each transaction of q. If the coordinator has lost the start of its producer's current
// transaction, it adds the partition again, so that the transaction can still commit whole.
func (c *Coordinator) Inquire(ctx context.Context, q *Inquiry) []Status {
	statuses := make([]Status, len(q.Transactions))
	asked := time.Now()
	raiseAll := func(to Status) {
		for i := range statuses {
			statuses[i] = max(statuses[i], to)
		}
	}
	byProducer := map[int64][]int{}
	for i, o := range q.Transactions {
		byProducer[o.ProducerID] = append(byProducer[o.ProducerID], i)
	}
	// The channel has room for all results, so that a shard that responds too late does not block.
	results := make(chan map[int]Status, len(q.Shards)) // a result is nil if its shard has stopped
	pending := 0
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
			// This shard may have any of the producer IDs, so NotFound would let a leader abort a live transaction.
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
func (s *shard) inquire(
	step *coordinator.Step, list []OpenTransaction, byProducer map[int64][]int, asked time.Time,
) map[int]Status {
	found := map[int]Status{}
	for _, e := range s.ids {
		indexes := byProducer[e.Producer.ID]
		if indexes == nil {
			continue
		}
		next := e.Transaction
		learned := false
		for _, i := range indexes {
			o := list[i]
			if _, changed := e.learn(o, step.NowMs()); changed {
				next, _ = next.learn(o, step.NowMs())
				learned = true
				found[i] = Unavailable // until that is committed
			} else {
				found[i] = e.status(o, asked)
			}
		}
		// An ID has only one write in flight, and a prepared transaction must complete first. Nothing is lost by
		// skipping the write, because the leader asks again after Unavailable.
		canWrite := !e.writing && !e.isPrepared() && !s.o.Frozen
		if learned && canWrite {
			s.o.Logger.Info("a partition knows more about a transactional ID than its coordinator, as can happen after a power loss",
				"id", e.ID,
				"producer", e.Producer.ID,
				"transaction_continues", next.loss != certainLoss)
			s.write(step, e, next, func(result) {})
		}
	}
	return found
}

// status returns the status of a transaction that has the producer ID of e, and from which e has nothing to learn.
func (e *entry) status(o OpenTransaction, asked time.Time) Status {
	// A commit of transaction version 2 bumps the epoch by one, which identifies its records. The partition must be
	// intact, because a marker that is missing after a crash can mean that records are missing too.
	if o.Intact && e.loadedCommit == (Producer{o.ProducerID, o.ProducerEpoch + 1}) {
		return Completed
	}
	lastWrite := asked.Add(-time.Duration(o.IdleMs) * time.Millisecond)
	// If the coordinator has lost the start of o, what began later may be the rest of o. That is not assumed after a
	// gap in the partition, which may have held the marker of o.
	mayBeRest := e.mayResume && !o.Gap
	return e.statusOf(o, e.began.After(lastWrite) && !mayBeRest)
}

// learn updates x from a transaction of the same producer ID, and reports whether that changes it. A prepared
// transaction must complete before it can change.
func (x Transaction) learn(o OpenTransaction, nowMs int64) (Transaction, bool) {
	bumps := int(x.Producer.Epoch) - int(o.ProducerEpoch)
	switch {
	case x.loss == certainLoss:
		return x, false // the epoch is already fenced
	case bumps < 0 && !x.isPrepared(): // completing a transaction does not bump the epoch again
		// The partition has an epoch that the coordinator has lost, and its leader aborts those records. The producer
		// must not commit the rest of that transaction.
		x.loss = certainLoss
		return x, true
	case bumps != 0:
		return x, false // only records of the current epoch can belong to the producer's current transaction
	case x.loss == noLoss:
		return x, false // the coordinator has lost no record that could have added the partition
	case x.Producer.isExhausted():
		return x, false // no transaction may begin in the epoch that is reserved for markers
	case x.hasOpen(o.Where(), bumps):
		return x, false // the partition is already part of the transaction
	}
	// From version 2 on, the current epoch identifies the current transaction. Before that, o may be an earlier one
	// whose marker was in a gap, or is still to be written.
	mayBeEarlier := x.version < 2 && (o.Gap || x.isPrepared())
	if mayBeEarlier {
		return x, false
	}
	return x.withPartitions([]topic.Partition{o.Where()}, x.version, nowMs), true
}

// statusOf compares x with a transaction of the same producer ID. beganLater means that x began after the producer's
// last write to the partition.
func (x Transaction) statusOf(o OpenTransaction, beganLater bool) Status {
	// Before transaction version 2, consecutive transactions have the same epoch. So x may be a later transaction than
	// o, or a commit that was completed before o began.
	mayBeRepeatedCommit := x.State == PrepareCommit && x.loss >= likelyLoss
	mayBeOther := x.version < 2 && (beganLater || mayBeRepeatedCommit)
	bumps := int(x.Producer.Epoch) - int(o.ProducerEpoch)
	if mayBeOther || !x.hasOpen(o.Where(), bumps) {
		return Abandoned
	}
	if x.version < 2 && x.State == PrepareCommit {
		// The marker has the producer's current epoch, so it would also commit what the producer writes until then.
		return Committed
	}
	return Tracked
}

// hasOpen reports whether x has yet to end records in p whose epoch is lower than its own by bumps. EndTxn bumps the
// epoch from transaction version 2 on. A record of transaction.version 0 does not store that version, nor who has
// aborted.
func (x Transaction) hasOpen(p topic.Partition, bumps int) bool {
	if x.isPrepared() {
		bumpedByEnd := bumps == 1 // by EndTxn, or by the coordinator when it aborted
		endedInSameEpoch := bumps == 0 && x.version < 2
		return x.Has(p) && (bumpedByEnd || endedInSameEpoch)
	}
	return x.Has(p) && bumps == 0
}
