package txn

import (
	"math"
	"reflect"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The tests in this file check the pure state transitions against the tables of Kafka's TransactionCoordinator.

// current is the producer of the transactions that inState returns. previous is the same producer one epoch earlier.
var current, previous = Producer{100, 5}, Producer{100, 4}

var liveStates = []State{Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort}

func inState(state State) Transaction {
	x := deadTransaction("x")
	if state == Ongoing || state == PrepareCommit || state == PrepareAbort {
		x = x.withPartitions(partitions, 0, 1000)
	}
	x.Producer, x.State = current, state
	return x
}

// wantOutcome compares the result of a transition with want, which is an error or the summary of a transaction.
func wantOutcome(t *testing.T, what string, x Transaction, err error, want any) {
	t.Helper()
	if got := valueOrError(summary(x), err); got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// endChecker returns a function that checks a commit and an abort by p in one state.
func endChecker(t *testing.T, version int16, p Producer) func(state State, commit, abort any) {
	return func(state State, commit, abort any) {
		t.Helper()
		before := inState(state)
		before.version = version
		before.lastEpoch = before.impliedLastEpoch()
		x, err := before.ended(&EndRequest{"x", p, true, version}, -1, 2000)
		wantOutcome(t, "commit in "+state.String(), x, err, commit)
		x, err = before.ended(&EndRequest{"x", p, false, version}, -1, 2000)
		wantOutcome(t, "abort in "+state.String(), x, err, abort)
	}
}

func TestEndTransitionsVersion0(t *testing.T) {
	f := endChecker(t, 0, current)
	f(Empty, ErrInvalidState, ErrInvalidState)
	f(Ongoing, "PrepareCommit 100/5", "PrepareAbort 100/5")
	f(PrepareCommit, ErrConcurrent, ErrInvalidState)
	f(PrepareAbort, ErrInvalidState, ErrConcurrent)
	f(CompleteCommit, "CompleteCommit 100/5", ErrInvalidState)
	f(CompleteAbort, ErrInvalidState, "CompleteAbort 100/5")
	f(Dead, ErrOtherProducer, ErrOtherProducer)
	for _, state := range liveStates {
		endChecker(t, 0, previous)(state, ErrFenced, ErrFenced)
	}
}

func TestEndTransitionsVersion2(t *testing.T) {
	f := endChecker(t, 2, current)
	f(Empty, ErrInvalidState, "PrepareAbort 100/6")
	f(Ongoing, "PrepareCommit 100/6", "PrepareAbort 100/6")
	f(CompleteCommit, ErrInvalidState, "PrepareAbort 100/6")
	f(CompleteAbort, ErrInvalidState, "PrepareAbort 100/6")
	f(Dead, ErrOtherProducer, ErrOtherProducer)
	// The producer already has the next epoch while the markers are written. Kafka fences it; here it waits for them.
	f(PrepareCommit, ErrConcurrent, ErrConcurrent)
	f(PrepareAbort, ErrConcurrent, ErrConcurrent)
}

// With transaction version 2, a retry of EndTxn carries the epoch from before the bump.
func TestEndRetryVersion2(t *testing.T) {
	f := endChecker(t, 2, previous)
	f(Empty, ErrFenced, ErrFenced)
	f(Ongoing, ErrFenced, ErrFenced)
	f(PrepareCommit, ErrConcurrent, ErrInvalidState)
	f(CompleteCommit, "CompleteCommit 100/5", ErrInvalidState)
	// A commit after the coordinator's abort is fenced, because an invalid state is fatal to clients (KAFKA-20785).
	f(PrepareAbort, ErrFenced, ErrConcurrent)
	f(CompleteAbort, ErrFenced, "CompleteAbort 100/5")
}

func TestWrongProducerIsRejectedInEveryState(t *testing.T) {
	for p, want := range map[Producer]error{{100, 3}: ErrFenced, {100, 6}: ErrFenced, {101, 5}: ErrOtherProducer, NoProducer: ErrOtherProducer} {
		for _, state := range liveStates {
			endChecker(t, 0, p)(state, want, want)
			endChecker(t, 2, p)(state, want, want)
			if err := inState(state).checkCanWrite(p); err != want {
				t.Errorf("add by %v in %v: got %v, want %v", p, state, err, want)
			}
		}
	}
}

func TestInitTransitions(t *testing.T) {
	f := func(state State, expected Producer, want any) {
		t.Helper()
		x := inState(state)
		x.lastEpoch = previous.Epoch
		next, err := x.initialized(expected, 777, -1, 2)
		wantOutcome(t, "init in "+state.String(), next, err, want)
		if err == nil && next.State == Empty && (next.TimeoutMs != 777 || next.StartMs != -1 || next.Partitions != nil) {
			t.Errorf("init in %v: got %+v, want the new timeout, no start time and no partitions", state, next)
		}
	}
	for _, state := range []State{Empty, CompleteCommit, CompleteAbort} {
		f(state, NoProducer, "Empty 100/6")
		f(state, current, "Empty 100/6")
		f(state, previous, "Empty 100/5") // a retry does not bump the epoch again
		f(state, Producer{100, 3}, ErrFenced)
		f(state, Producer{100, 6}, ErrFenced)
		f(state, Producer{101, 5}, ErrFenced)
	}
	for _, expected := range []Producer{NoProducer, current, previous} {
		f(PrepareCommit, expected, ErrConcurrent)
		f(PrepareAbort, expected, ErrConcurrent)
	}
	f(Ongoing, NoProducer, "PrepareAbort 100/6")
	f(Ongoing, current, "PrepareAbort 100/6")
	f(Ongoing, previous, ErrFenced) // the new epoch is in use, so this cannot be a retry
}

// An unknown transactional ID gets a new producer ID, even if the request names the producer that had it before it expired.
func TestInitUnknownID(t *testing.T) {
	for _, expected := range []Producer{NoProducer, current} {
		x, err := deadTransaction("x").initialized(expected, 1, -1, 2)
		wantOutcome(t, "without a new producer ID", x, err, errNeedsID)
		x, err = deadTransaction("x").initialized(expected, 1, 7, 2)
		wantOutcome(t, "with a new producer ID", x, err, "Empty 7/0")
	}
}

func TestAddTransitions(t *testing.T) {
	for state, want := range map[State]error{
		Empty: nil, Ongoing: nil, CompleteCommit: nil, CompleteAbort: nil,
		PrepareCommit: ErrConcurrent, PrepareAbort: ErrConcurrent, Dead: ErrOtherProducer,
	} {
		if err := inState(state).checkCanWrite(current); err != want {
			t.Errorf("add in %v: got %v, want %v", state, err, want)
		}
	}
	a, b := topic.Partition{Topic: "a"}, topic.Partition{Topic: "b"}
	first := inState(CompleteCommit).withPartitions([]topic.Partition{b, b}, 2, 1000)
	second := first.withPartitions([]topic.Partition{b, a}, 2, 2000)
	if second.State != Ongoing || second.StartMs != 1000 || !reflect.DeepEqual(second.Partitions, []topic.Partition{a, b}) {
		t.Errorf("got %+v, want Ongoing since the first add, with partitions a and b", second)
	}
	if !reflect.DeepEqual(first.Partitions, []topic.Partition{b}) {
		t.Errorf("the second add changed the partitions of the earlier state to %v", first.Partitions)
	}
}

// EndTxn in the last epoch writes its markers with epoch 32767, and gives the producer a new ID for the next transaction.
func TestEndInLastEpoch(t *testing.T) {
	last := Producer{100, maxProducerEpoch}
	x := inState(Ongoing)
	x.Producer = last
	commit := &EndRequest{"x", last, true, 2}

	next, err := x.ended(&EndRequest{"x", last, true, 0}, -1, 0)
	wantOutcome(t, "version 0 does not bump the epoch", next, err, "PrepareCommit 100/32766")
	next, err = x.ended(commit, -1, 0)
	wantOutcome(t, "without a new producer ID", next, err, errNeedsID)
	prepared, err := x.ended(commit, 7, 0)
	wantOutcome(t, "with a new producer ID", prepared, err, "PrepareCommit 100/32767")
	wantOutcome(t, "add with the new ID before completion", prepared, prepared.checkCanWrite(Producer{7, 0}), ErrConcurrent)

	done := prepared.completed()
	wantOutcome(t, "add with the new ID", done, done.checkCanWrite(Producer{7, 0}), "CompleteCommit 7/0")
	wantOutcome(t, "add with the old ID", done, done.checkCanWrite(last), ErrFenced)
	next, err = done.ended(commit, -1, 0)
	wantOutcome(t, "retry after completion", next, err, "CompleteCommit 7/0")
	next, err = done.ended(&EndRequest{"x", Producer{100, maxProducerEpoch - 1}, true, 2}, -1, 0)
	wantOutcome(t, "an older epoch of the old ID", next, err, ErrFenced)
}

func TestFencingDoesNotOverflowEpoch(t *testing.T) {
	x := inState(Ongoing)
	for _, x.Producer.Epoch = range []int16{maxProducerEpoch, math.MaxInt16} {
		wantOutcome(t, "fencing "+summary(x), x.fenced(2), nil, "PrepareAbort 100/32767")
	}
}
