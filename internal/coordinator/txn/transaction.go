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
	lastEpoch          int16 // the epoch of the producer that may retry (see hasJustReplaced); else -1
	version            int16 // transaction version of the last change
	loss               loss
}

// checkAfter returns an error if the transition from old to x breaks an invariant.
func (x Transaction) checkAfter(old Transaction) error {
	isOpen := x.State == Ongoing || x.isPrepared()
	keepsEndedPartitions := len(x.Partitions) > 0 && !isOpen
	lowersEpoch := x.Producer.ID == old.Producer.ID && x.Producer.Epoch < old.Producer.Epoch
	if keepsEndedPartitions || lowersEpoch {
		return fmt.Errorf("a transaction changes from %+v to %+v", old, x)
	}
	return nil
}

func deadTransaction(id string) Transaction {
	return Transaction{ID: id, Producer: NoProducer, State: Dead, previousID: -1, nextID: -1, lastEpoch: -1}
}

func (x Transaction) isPrepared() bool { return x.State == PrepareCommit || x.State == PrepareAbort }

// hasJustReplaced reports whether x.Producer is the successor of p, and has not begun a transaction yet. p may then have
// missed the response with its successor, so its InitProducerId or EndTxn is a retry. A new instance succeeds nobody.
func (x Transaction) hasJustReplaced(p Producer) bool {
	switch {
	case x.lastEpoch < 0:
		return false
	case x.isJustRotated():
		// The record does not say whether the previous producer had the epoch that is reserved for markers.
		return x.hasPreviousID(p) && min(p.Epoch, maxProducerEpoch) == min(x.lastEpoch, maxProducerEpoch)
	}
	return p == Producer{x.Producer.ID, x.lastEpoch}
}

// isJustRotated reports whether x has the first epoch of a producer ID that has replaced another.
func (x Transaction) isJustRotated() bool { return x.previousID >= 0 && x.Producer.Epoch == 0 }

// hasPreviousID reports whether p has the producer ID that x had before its last rotation.
func (x Transaction) hasPreviousID(p Producer) bool { return p.ID >= 0 && p.ID == x.previousID }

// rotated replaces the producer ID with an unused one, whose epochs start at 0.
func (x Transaction) rotated(newID int64) Transaction {
	x.previousID = x.Producer.ID
	x.Producer = Producer{newID, 0}
	x.nextID = -1
	return x
}

// initialized applies InitProducerId. It gives the transactional ID to a new producer if expected is NoProducer, and
// otherwise bumps the epoch of the expected producer. newID is an unused producer ID, or -1 if none has been allocated.
//
// An open transaction is aborted first. The result is then PrepareAbort, and the caller must repeat the request.
//
// After a loss, partitions may know higher epochs than x does. The ID then gets a new producer ID, unless expected
// shows that x is current.
func (x Transaction) initialized(expected Producer, timeoutMs int32, newID int64, level int16) (Transaction, error) {
	// A producer whose epoch is from records that the coordinator has lost continues like a new one, and is not fenced.
	isNewProducer := expected == NoProducer || x.isBehind(expected)
	exists := x.State != Dead
	retry := !isNewProducer && x.State != Ongoing && x.hasJustReplaced(expected)
	mayTakeOver := isNewProducer || expected == x.Producer || retry
	usedUp := x.Producer.Epoch >= maxProducerEpoch
	// After a loss, partitions may know a higher epoch than the next one, and would fence the new producer.
	nextEpochMayBeStale := isNewProducer && x.mayLackEpochs()
	canBump := exists && !usedUp && !nextEpochMayBeStale
	switch {
	case x.isPrepared():
		return x, ErrConcurrent // the markers of the previous transaction come first
	case exists && !mayTakeOver:
		// An ID that does not exist fences no producer, so that one whose ID has expired can continue.
		return x, ErrFenced
	case x.State == Ongoing:
		return x.fenced(level), nil
	case retry && !x.Producer.isExhausted():
	// The retry gets the epoch that the first request has produced, unless that one is reserved for markers.
	case canBump:
		x.Producer.Epoch++
		x.lastEpoch = expected.Epoch // -1 for a new producer, so that the fenced one cannot pass as a retry
	case newID < 0:
		return x, errNeedsID
	default:
		x = x.rotated(newID)
		x.lastEpoch = expected.Epoch
		if expected != NoProducer || usedUp {
			// An expired ID has no other trace of the producer. Kafka would take a fenced one with the last epoch for a retry.
			x.previousID = expected.ID
		}
	}
	x.State = Empty
	x.TimeoutMs = timeoutMs
	x.StartMs = -1
	x.loss = noLoss
	return x, nil
}

// fenced aborts the transaction on the coordinator's initiative, and bumps the epoch to fence the producer. level is
// the level of the feature transaction.version.
func (x Transaction) fenced(level int16) Transaction {
	x.State = PrepareAbort
	x.version = max(level, x.version) // a lowered level must not hide that EndTxn has bumped epochs; see mayLackEpochs
	return x.bumped()
}

// bumped raises the epoch by one, at most to the one that is reserved for markers.
func (x Transaction) bumped() Transaction {
	x.lastEpoch = x.Producer.Epoch
	x.Producer.Epoch = min(x.Producer.Epoch, maxProducerEpoch) + 1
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
	// A producer with the ID from before a rotation has owned the transactional ID, so it is fenced and not unknown.
	hasKnownID := p.ID == x.Producer.ID || x.hasPreviousID(p)
	hasNextID := p.ID >= 0 && p.ID == x.nextID // in any epoch, because a power loss may have taken later transactions
	switch {
	case x.isPrepared() && (p == x.Producer || hasNextID):
		// EndTxn has returned this producer, whose ID may be new. It becomes current once the markers are written.
		return ErrConcurrent
	case x.State == Dead || !hasKnownID:
		return ErrOtherProducer
	case p != x.Producer:
		return ErrFenced
	case x.isBehind(p):
		// A leader has aborted records of this epoch, so the producer must not commit the rest of its transaction.
		return ErrFenced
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
		x.State = Ongoing
		x.StartMs = nowMs
		x.lastEpoch = -1 // the producer knows its epoch, so a request with the previous one is a late copy
	}
	all := slices.Concat(x.Partitions, partitions)
	slices.SortFunc(all, topic.Partition.Compare)
	x.Partitions = slices.Compact(all)
	if len(x.Partitions) < len(all) { // a request can repeat a partition any number of times
		x.Partitions = slices.Clone(x.Partitions)
	}
	x.version = version
	return x
}

// ended applies EndTxn. A retry of the request that ended the previous transaction does not end another one.
func (x Transaction) ended(r *EndRequest, newID, nowMs int64) (Transaction, error) {
	prepared := PrepareAbort
	if r.Commit {
		prepared = PrepareCommit
	}
	// A producer whose epoch the coordinator has lost may abort. It must not commit, because the coordinator may not
	// know all its partitions. The abort gives it a new producer ID, which only version 2 can return.
	abortsLostEpoch := x.isBehind(r.Producer) && !r.Commit && r.Version >= 2
	if abortsLostEpoch {
		// The markers need an epoch above the one that the partitions know.
		x.Producer.Epoch = r.Producer.Epoch
		x.loss = noLoss
	}
	retry, err := x.isEndRetry(r)
	x.loss = noLoss // only after isEndRetry, which fences a producer that is behind
	epochHasEnded := retry && r.Version >= 2 || r.Producer.isExhausted()
	switch {
	case err != nil:
		return x, err
	case retry && x.State == prepared:
		return x, ErrConcurrent // the same outcome, whose markers are still being written
	case retry && x.State == completeState(prepared):
		return x.withUsableEpoch(r.Version, newID)
	case r.Commit && epochHasEnded:
		// The producer's epoch ended with an abort, normally after a timeout. Applications recover from being fenced,
		// whereas an invalid state is fatal (KAFKA-20785).
		return x, ErrFenced
	case retry:
		return x, ErrInvalidState // the last transaction had the other outcome, or there was none
	case x.State != Ongoing && r.Commit:
		// Accepting an empty commit would report success for a transaction whose state was lost.
		return x, ErrInvalidState
	case x.State != Ongoing:
		// An abort without partitions is valid, because the producer cannot know whether one was added.
		x.StartMs = nowMs
	}
	x.State = prepared
	x.version = r.Version
	if r.Version < 2 {
		return x, nil // the producer keeps its epoch
	}
	// The producer cannot continue in the bumped epoch if that is reserved for markers. The markers still need the old
	// producer ID, so the new one takes effect when the transaction completes.
	if x.Producer.Epoch >= maxProducerEpoch || abortsLostEpoch {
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
	if x.State == Dead {
		return false, ErrOtherProducer
	}
	p := r.Producer
	if r.Version < 2 {
		if p != x.Producer {
			return false, x.checkProducer(p)
		}
		// The epoch stays the same, so only the state shows that the transaction has already ended.
		return x.State != Ongoing, nil
	}
	// Ending a transaction bumps the epoch or replaces the producer ID, so a retry has the producer from before that.
	decided := x.State != Ongoing && x.State != Empty
	if decided && x.hasJustReplaced(p) {
		return true, nil
	}
	return false, x.checkProducer(p)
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
	x.State = completeState(x.State)
	x.Partitions = nil
	if x.nextID >= 0 {
		return x.rotated(x.nextID)
	}
	return x
}
