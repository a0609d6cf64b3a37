package txn

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/topic"
)

// A State is where a transaction stands, with Kafka's numbers and names.
type State = kmsg.TransactionState

// The states. Dead is that of an id that the log does not have.
const (
	Empty          = kmsg.TransactionStateEmpty
	Ongoing        = kmsg.TransactionStateOngoing
	PrepareCommit  = kmsg.TransactionStatePrepareCommit
	PrepareAbort   = kmsg.TransactionStatePrepareAbort
	CompleteCommit = kmsg.TransactionStateCompleteCommit
	CompleteAbort  = kmsg.TransactionStateCompleteAbort
	Dead           = kmsg.TransactionStateDead
)

// A Producer is who holds a transactional id.
type Producer struct {
	ID    int64
	Epoch int16
}

// Nobody is no producer.
var Nobody = Producer{-1, -1}

// epochLast is the last epoch that a producer is given. The one above is reserved for markers: a producer that used it could not be
// fenced, so a timeout would split its transaction in two.
const epochLast = math.MaxInt16 - 1

// isExhausted reports whether p has the epoch that is reserved for markers.
func (p Producer) isExhausted() bool { return p.Epoch > epochLast }

// A Transaction is what is known of a transactional id. It is a value: its methods are the rules, and return what it becomes.
type Transaction struct {
	ID         string
	Producer   Producer
	State      State
	Partitions []topic.Partition // sorted, and never changed
	TimeoutMs  int32
	StartMs    int64 // since 1970; -1 while Empty

	updatedMs          int64
	previousID, nextID int64 // around an epoch that ran out, else -1
	lastEpoch          int16 // the epoch before the last bump, which identifies a retried InitProducerId; else -1
	version            int16 // transaction version of the last change
}

func unknown(id string) Transaction {
	return Transaction{ID: id, Producer: Nobody, State: Dead, previousID: -1, nextID: -1, lastEpoch: -1}
}

func (x Transaction) isPrepared() bool { return x.State == PrepareCommit || x.State == PrepareAbort }

// succeeds reports whether x has just got its producer id because the epochs of p ran out.
func (x Transaction) succeeds(p Producer) bool {
	return x.hadID(p) && p.Epoch >= epochLast && x.Producer.Epoch == 0
}

// hadID reports whether p has the producer id that x had before its last rotation.
func (x Transaction) hadID(p Producer) bool { return p.ID >= 0 && p.ID == x.previousID }

// rotated replaces the producer id with an unused one, whose epochs start at 0.
func (x Transaction) rotated(fresh int64) Transaction {
	x.previousID, x.Producer, x.nextID, x.lastEpoch = x.Producer.ID, Producer{fresh, 0}, -1, -1
	return x
}

// initialized gives the id to a new producer, or a new epoch to the one that had it. fresh is an unused producer id, or -1.
// An open transaction is aborted first: then the result is PrepareAbort, and the request has to come again.
func (x Transaction) initialized(had Producer, timeoutMs int32, fresh int64, level int16) (Transaction, error) {
	again := had != Nobody && x.State != Ongoing && (had == Producer{x.Producer.ID, x.lastEpoch} || x.succeeds(had))
	switch {
	case x.isPrepared():
		return x, ErrConcurrent
	case x.State != Dead && had != Nobody && had != x.Producer && !again:
		return x, ErrFenced
	case x.State == Ongoing:
		return x.fenced(level), nil
	case again && !x.Producer.isExhausted():
	case x.State != Dead && x.Producer.Epoch < epochLast:
		x.Producer.Epoch++
		x.lastEpoch = had.Epoch
	case fresh < 0:
		return x, errNeedsID
	default:
		x = x.rotated(fresh)
		if had == Nobody {
			x.previousID = -1 // whose holder is fenced, and must not pass for one who asks again
		}
	}
	x.State, x.TimeoutMs, x.StartMs = Empty, timeoutMs, -1
	return x, nil
}

// fenced aborts against the will of the producer. level is that of the feature transaction.version.
func (x Transaction) fenced(level int16) Transaction {
	x.State, x.version = PrepareAbort, level
	return x.bumped()
}

func (x Transaction) bumped() Transaction {
	x.lastEpoch, x.Producer.Epoch = x.Producer.Epoch, min(x.Producer.Epoch, epochLast)+1
	return x
}

// admits returns the reason why p may not write. Earlier versions of gregor and Kafka could give a producer the epoch that
// is reserved for markers. Such a producer can only abort or call InitProducerId; both give it a new producer id.
func (x Transaction) admits(p Producer) error {
	err := x.isHeldBy(p)
	if err == nil && p.isExhausted() {
		return ErrFenced
	}
	return err
}

// isHeldBy returns nil if p is the current producer and no markers are pending, and otherwise the error for p.
func (x Transaction) isHeldBy(p Producer) error {
	switch {
	case x.isPrepared() && p == x.completed().Producer:
		return ErrConcurrent
	case x.State == Dead || p.ID != x.Producer.ID && !x.hadID(p):
		return ErrOtherProducer
	case p != x.Producer:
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

// with adds partitions, and begins the transaction if they are the first.
func (x Transaction) with(partitions []topic.Partition, version int16, nowMs int64) Transaction {
	if x.State != Ongoing {
		x.State, x.StartMs = Ongoing, nowMs
	}
	all := slices.Concat(x.Partitions, partitions)
	slices.SortFunc(all, topic.Partition.Compare)
	x.Partitions, x.version = slices.Compact(all), version
	return x
}

// ended decides the transaction. A request that comes again leaves it as it is.
func (x Transaction) ended(r *EndRequest, fresh, nowMs int64) (Transaction, error) {
	prepared := PrepareAbort
	if r.Commit {
		prepared = PrepareCommit
	}
	again, err := x.repeats(r)
	switch {
	case err != nil:
		return x, err
	case again && x.State == prepared:
		return x, ErrConcurrent
	case again && x.State == completion(prepared):
		return x.usable(r.Version, fresh)
	case r.Commit && (again && r.Version >= 2 || r.Producer.isExhausted()):
		// The producer's epoch ended with an abort, normally after a timeout. Applications recover from being fenced, whereas
		// an invalid state is fatal (KAFKA-20785).
		return x, ErrFenced
	case again, x.State != Ongoing && r.Commit:
		return x, ErrInvalidState
	case x.State != Ongoing: // the producer cannot know whether a partition was added for it
		x.StartMs = nowMs
	}
	x.State, x.version = prepared, r.Version
	if r.Version < 2 {
		return x, nil
	}
	if x.Producer.Epoch >= epochLast {
		if x.nextID = fresh; fresh < 0 {
			return x, errNeedsID
		}
	}
	return x.bumped(), nil
}

// usable returns a completed x with a producer that an EndTxn response of the transaction version may carry.
func (x Transaction) usable(version int16, fresh int64) (Transaction, error) {
	switch {
	case version < 2 || !x.Producer.isExhausted():
		return x, nil
	case fresh < 0:
		return x, errNeedsID
	}
	return x.rotated(fresh), nil
}

// repeats reports whether a request can only mean the transaction that was decided last.
func (x Transaction) repeats(r *EndRequest) (bool, error) {
	p, decided := r.Producer, x.State != Ongoing && x.State != Empty
	switch {
	case x.State == Dead:
		return false, ErrOtherProducer
	case r.Version >= 2 && decided && (x.succeeds(p) || p.Epoch >= 0 && p == Producer{x.Producer.ID, x.Producer.Epoch - 1}):
		return true, nil
	case r.Version >= 2, p != x.Producer:
		return false, x.isHeldBy(p)
	}
	return x.State != Ongoing, nil
}

func completion(prepared State) State {
	if prepared == PrepareCommit {
		return CompleteCommit
	}
	return CompleteAbort
}

// completed is x when the markers that it waits for are written.
func (x Transaction) completed() Transaction {
	if !x.isPrepared() {
		return x
	}
	x.State, x.Partitions = completion(x.State), nil
	if x.nextID >= 0 {
		return x.rotated(x.nextID)
	}
	return x
}
