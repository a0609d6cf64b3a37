package txn

import (
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A State is the state of a transaction, with Kafka's numbers and names.
type State = kmsg.TransactionState

// The transaction states. Dead is the state of a transactional ID that is not in the log.
const (
	Empty          = kmsg.TransactionStateEmpty
	Ongoing        = kmsg.TransactionStateOngoing
	PrepareCommit  = kmsg.TransactionStatePrepareCommit
	PrepareAbort   = kmsg.TransactionStatePrepareAbort
	CompleteCommit = kmsg.TransactionStateCompleteCommit
	CompleteAbort  = kmsg.TransactionStateCompleteAbort
	Dead           = kmsg.TransactionStateDead
)

// A Producer is the producer ID and epoch that own a transactional ID.
type Producer struct {
	ID    int64
	Epoch int16
}

// NoProducer is the Producer of a request that does not name one.
var NoProducer = Producer{-1, -1}

// maxProducerEpoch is the highest epoch that a producer is given. The epoch above it is reserved for markers: a
// producer that used it could not be fenced, so a timeout would split its transaction in two.
const maxProducerEpoch = math.MaxInt16 - 1

// isExhausted reports whether p has the epoch that is reserved for markers.
func (p Producer) isExhausted() bool { return p.Epoch > maxProducerEpoch }

// A Transaction is the state of a transactional ID (Kafka's TransactionMetadata). It is an immutable value: its methods
// implement the state transitions and return the next state.
type Transaction struct {
	// Invariant: Partitions is empty unless State is Ongoing, PrepareCommit or PrepareAbort. A transition lowers
	// Producer.Epoch only together with a new Producer.ID.
	ID         string
	Producer   Producer
	State      State
	Partitions []topic.Partition // sorted; the slice is never modified
	TimeoutMs  int32
	StartMs    int64 // Unix time; -1 in state Empty

	updatedMs          int64
	previousID, nextID int64 // producer IDs before and after a rotation; else -1
	lastEpoch          int16 // the epoch before the last bump, which identifies a retried InitProducerId; else -1
	version            int16 // transaction version of the last change
	loss               loss
}

// checkAfter returns an error if the transition from old to x breaks an invariant.
func (x Transaction) checkAfter(old Transaction) error {
	if len(x.Partitions) > 0 && x.State != Ongoing && !x.isPrepared() || x.Producer.ID == old.Producer.ID && x.Producer.Epoch < old.Producer.Epoch {
		return fmt.Errorf("a transaction changes from %+v to %+v", old, x)
	}
	return nil
}

func deadTransaction(id string) Transaction {
	return Transaction{ID: id, Producer: NoProducer, State: Dead, previousID: -1, nextID: -1, lastEpoch: -1}
}

func (x Transaction) isPrepared() bool { return x.State == PrepareCommit || x.State == PrepareAbort }

// rotatedFrom reports whether x has just received a new producer ID because p had exhausted its epochs.
func (x Transaction) rotatedFrom(p Producer) bool {
	return x.hasPreviousID(p) && p.Epoch >= maxProducerEpoch && x.Producer.Epoch == 0
}

// hasPreviousID reports whether p has the producer ID that x had before its last rotation.
func (x Transaction) hasPreviousID(p Producer) bool { return p.ID >= 0 && p.ID == x.previousID }

// rotated replaces the producer ID with an unused one, whose epochs start at 0.
func (x Transaction) rotated(newID int64) Transaction {
	x.previousID, x.Producer, x.nextID, x.lastEpoch = x.Producer.ID, Producer{newID, 0}, -1, -1
	return x
}

// initialized applies InitProducerId. It gives the transactional ID to a new producer if expected is NoProducer, and
// otherwise bumps the epoch of the expected producer. newID is an unused producer ID, or -1 if none has been allocated.
//
// An open transaction is aborted first. The result is then PrepareAbort, and the caller must repeat the request.
//
// After a loss, partitions may know higher epochs than x does. The ID then gets a new producer ID, unless expected shows
// that x is current.
func (x Transaction) initialized(expected Producer, timeoutMs int32, newID int64, level int16) (Transaction, error) {
	if x.isBehind(expected) {
		expected = NoProducer
	}
	retry := expected != NoProducer && x.State != Ongoing && (expected == Producer{x.Producer.ID, x.lastEpoch} || x.rotatedFrom(expected))
	switch {
	case x.isPrepared():
		return x, ErrConcurrent
	case x.State != Dead && expected != NoProducer && expected != x.Producer && !retry:
		return x, ErrFenced
	case x.State == Ongoing:
		return x.fenced(level), nil
	case retry && !x.Producer.isExhausted():
	case x.State != Dead && x.Producer.Epoch < maxProducerEpoch && (!x.mayLackEpochs() || expected != NoProducer):
		x.Producer.Epoch++
		x.lastEpoch = expected.Epoch
	case newID < 0:
		return x, errNeedsID
	default:
		usedUp := x.Producer.Epoch >= maxProducerEpoch
		x = x.rotated(newID)
		if expected == NoProducer && usedUp {
			x.previousID = -1 // the previous producer is fenced, and its requests must not be mistaken for retries
		}
	}
	x.State, x.TimeoutMs, x.StartMs, x.loss = Empty, timeoutMs, -1, noLoss
	return x, nil
}

// fenced aborts the transaction on the coordinator's initiative, and bumps the epoch to fence the producer. level is
// the level of the feature transaction.version.
func (x Transaction) fenced(level int16) Transaction {
	x.State, x.version = PrepareAbort, level
	return x.bumped()
}

func (x Transaction) bumped() Transaction {
	x.lastEpoch, x.Producer.Epoch = x.Producer.Epoch, min(x.Producer.Epoch, maxProducerEpoch)+1
	return x
}

// checkCanWrite returns an error if p may not add partitions. Earlier versions of gregor and Kafka could give a
// producer the epoch that is reserved for markers. Such a producer can only abort or call InitProducerId; both give it
// a new producer ID.
func (x Transaction) checkCanWrite(p Producer) error {
	err := x.checkProducer(p)
	if err == nil && p.isExhausted() {
		return ErrFenced
	}
	return err
}

// checkProducer returns an error unless p is the current producer and no markers are pending.
func (x Transaction) checkProducer(p Producer) error {
	switch {
	case x.isPrepared() && p == x.completed().Producer:
		return ErrConcurrent
	case x.State == Dead || p.ID != x.Producer.ID && !x.hasPreviousID(p):
		return ErrOtherProducer
	case p != x.Producer || x.isBehind(p):
		return ErrFenced
	case x.isPrepared():
		return ErrConcurrent
	}
	return nil
}

// Has reports whether a partition is part of the transaction.
func (x Transaction) Has(p topic.Partition) bool {
	_, found := slices.BinarySearchFunc(x.Partitions, p, topic.Partition.Compare)
	return found
}

// withPartitions adds partitions to the transaction, and begins the transaction if it is not yet Ongoing.
func (x Transaction) withPartitions(partitions []topic.Partition, version int16, nowMs int64) Transaction {
	if x.State != Ongoing {
		x.State, x.StartMs = Ongoing, nowMs
	}
	all := slices.Concat(x.Partitions, partitions)
	slices.SortFunc(all, topic.Partition.Compare)
	x.Partitions, x.version = slices.Compact(all), version
	return x
}

// ended applies EndTxn. A retry of the request that ended the previous transaction does not end another one.
func (x Transaction) ended(r *EndRequest, newID, nowMs int64) (Transaction, error) {
	prepared := PrepareAbort
	if r.Commit {
		prepared = PrepareCommit
	}
	behind := x.isBehind(r.Producer) && !r.Commit && r.Version >= 2 // the abort gives the producer a new producer ID
	if behind {
		x.Producer.Epoch, x.loss = r.Producer.Epoch, noLoss
	}
	retry, err := x.isEndRetry(r)
	x.loss = noLoss
	switch {
	case err != nil:
		return x, err
	case retry && x.State == prepared:
		return x, ErrConcurrent
	case retry && x.State == completeState(prepared):
		return x.withUsableEpoch(r.Version, newID)
	case r.Commit && (retry && r.Version >= 2 || r.Producer.isExhausted()):
		// The producer's epoch ended with an abort, normally after a timeout. Applications recover from being fenced, whereas
		// an invalid state is fatal (KAFKA-20785).
		return x, ErrFenced
	case retry, x.State != Ongoing && r.Commit:
		return x, ErrInvalidState
	case x.State != Ongoing: // an abort without partitions is valid, because the producer cannot know whether one was added
		x.StartMs = nowMs
	}
	x.State, x.version = prepared, r.Version
	if r.Version < 2 {
		return x, nil
	}
	if x.Producer.Epoch >= maxProducerEpoch || behind {
		x.nextID = newID
		if newID < 0 {
			return x, errNeedsID
		}
	}
	return x.bumped(), nil
}

// withUsableEpoch returns the completed transaction x with a producer that an EndTxn response may carry. From
// transaction version 2 on, the producer adopts the epoch in the response, so an exhausted epoch requires a new
// producer ID.
func (x Transaction) withUsableEpoch(version int16, newID int64) (Transaction, error) {
	switch {
	case version < 2 || !x.Producer.isExhausted():
		return x, nil
	case newID < 0:
		return x, errNeedsID
	}
	return x.rotated(newID), nil
}

// isEndRetry reports whether r can only refer to the transaction that was most recently committed or aborted. It
// returns an error if r is not from the current producer.
func (x Transaction) isEndRetry(r *EndRequest) (bool, error) {
	p, decided := r.Producer, x.State != Ongoing && x.State != Empty
	switch {
	case x.State == Dead:
		return false, ErrOtherProducer
	case r.Version >= 2 && decided && (x.rotatedFrom(p) || p.Epoch >= 0 && p == Producer{x.Producer.ID, x.Producer.Epoch - 1}):
		return true, nil
	case r.Version >= 2, p != x.Producer:
		return false, x.checkProducer(p)
	}
	return x.State != Ongoing, nil
}

func completeState(prepared State) State {
	if prepared == PrepareCommit {
		return CompleteCommit
	}
	return CompleteAbort
}

// completed returns the state of x after its markers have been written. It returns x unchanged if no markers are
// pending.
func (x Transaction) completed() Transaction {
	if !x.isPrepared() {
		return x
	}
	x.State, x.Partitions = completeState(x.State), nil
	if x.nextID >= 0 {
		return x.rotated(x.nextID)
	}
	return x
}
