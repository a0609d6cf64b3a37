package txn

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

var errNotEnoughReplicas = errors.New("not enough replicas")

// wantAppendError checks that a request failed because its append returned errNotEnoughReplicas.
func (h *harness) wantAppendError(got any) {
	h.t.Helper()
	h.want(got, &AppendError{"x", errNotEnoughReplicas})
	h.want(errors.Is(got.(error), errNotEnoughReplicas), true)
}

// TestCommitLifecycle checks the records and markers of a transaction, and that retries of version 2 write nothing.
func TestCommitLifecycle(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.Lead(0, 3)
		p, offsets := Producer{1, 0}, topic.Partition{Topic: topic.ConsumerOffsets, Partition: 9}
		h.want(h.init(NoProducer), p)
		again := &AddRequest{ID: "x", Producer: p, Partitions: partitions, Version: 2}
		h.want([]error{h.add(p), h.Add(h.t.Context(), again)[0]}, []error{nil, nil})
		h.want(h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: p, Partitions: []topic.Partition{offsets}}), []error{nil})
		h.want(h.end(p, true, 2), Producer{1, 1})
		h.want(h.state(), PrepareCommit) // the response does not wait for the markers
		h.want(h.end(p, true, 2), Producer{1, 1})
		h.want(h.markersAfter(0), []coordinator.Marker{{ProducerID: 1, ProducerEpoch: 1, Commit: true, CoordinatorEpoch: 3, TransactionVersion: 2}})
		h.want(h.markedPartitions, []topic.Partition{offsets, {Topic: "a"}, {Topic: "a", Partition: 1}, {Topic: "b"}})
		h.want(h.logged(), []string{"Empty 1/0", "Ongoing 1/0", "Ongoing 1/0", "PrepareCommit 1/1", "CompleteCommit 1/1"})
		h.want(h.add(p), ErrFenced)
	})
}

func TestVerifyOnlyDoesNotBeginTransaction(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(1)
		verify := func(p Producer) error {
			return h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: p, Partitions: partitions, VerifyOnly: true})[0]
		}
		h.want([]error{verify(p), verify(Producer{100, 0})}, []error{ErrNotAdded, ErrFenced})
		h.want(h.logged(), []string{"Empty 100/1", confirmation, confirmation})
		h.want([]any{h.add(p), verify(p), h.end(p, true, 0)}, []any{nil, nil, p})
		h.want(verify(p), ErrNotAdded) // a late batch must not start a transaction that would never end
	})
}

func TestRequestValidation(t *testing.T) {
	withHarness(t, func(h *harness) {
		init := func(id string, timeoutMs int32) any {
			return valueOrError(h.Init(h.t.Context(), id, NoProducer, timeoutMs, creator))
		}
		h.want(init("x", 1), coordinator.ErrNotCoordinator)
		h.Lead(0, 0)
		long := strings.Repeat("x", math.MaxInt16)
		h.want([]any{init("x", 0), init("x", -1)}, []any{ErrInvalidTimeout, ErrInvalidTimeout})
		h.want([]any{init("", 0), init(long+"x", 1)}, []any{ErrInvalidID, ErrInvalidID})
		h.want([]any{h.add(current), h.end(current, false, 2), h.state()}, []any{ErrOtherProducer, ErrOtherProducer, ErrUnknownID})
		h.want(h.logged(), []string{confirmation, confirmation})
		h.want([]any{init(long, 1), init("x", 3_600_000)}, []any{Producer{1, 0}, Producer{2, 0}})
		h.o.Partitions = func() int32 { return 0 }
		h.want(h.state(), coordinator.ErrNotCoordinator)
	})
}

func TestFailedAppendChangesNothing(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.Lead(0, 0)
		h.failAppends(errNotEnoughReplicas)
		h.wantAppendError(h.init(NoProducer))
		h.want(h.state(), ErrUnknownID)
		p := h.init(NoProducer).(Producer)

		h.failAppends(errNotEnoughReplicas, nil, errNotEnoughReplicas, errNotEnoughReplicas)
		h.wantAppendError(h.add(p))
		h.want([]any{h.state(), h.add(p)}, []any{Empty, nil})
		h.wantAppendError(h.end(p, true, 2))
		h.wantAppendError(h.init(NoProducer))
		h.want([]any{h.state(), len(h.markersAfter(time.Second)), h.add(p)}, []any{Ongoing, 0, nil})

		// The failed writes have not canceled the transaction timeout.
		time.Sleep(pastTimeout)
		h.want(h.logged(), []string{"Empty 2/0", "Ongoing 2/0", "Ongoing 2/0", "PrepareAbort 2/1", "CompleteAbort 2/1"})
	})
}

// The shard retries the writes that it starts itself: the abort after a timeout, the completion, and the expiration.
func TestBackgroundWritesAreRetried(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.want(h.add(h.begin(0)), nil)
		h.failAppends(errNotEnoughReplicas, nil, errNotEnoughReplicas, nil, errNotEnoughReplicas)
		time.Sleep(time.Minute + writeRetryBackoff/2)
		for _, want := range []State{Ongoing, PrepareAbort, CompleteAbort} {
			h.want(h.state(), want)
			time.Sleep(writeRetryBackoff)
		}
		h.want(len(h.markersAfter(0)), 1) // retrying the completion does not write the markers again
		time.Sleep(h.o.Expiration - writeRetryBackoff)
		h.want(h.state(), CompleteAbort)
		time.Sleep(writeRetryBackoff)
		h.want(h.logged(), []string{"Empty 100/0", "Ongoing 100/0", "PrepareAbort 100/1", "CompleteAbort 100/1", "Dead -1/-1"})
	})
}

func TestTimeoutCountsFromFirstPartition(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(0)
		time.Sleep(time.Hour) // an idle producer does not time out
		h.want(h.add(p), nil)
		time.Sleep(time.Minute - time.Millisecond)
		h.want(h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: p, Partitions: []topic.Partition{{Topic: "c"}}}), []error{nil})
		time.Sleep(2 * time.Millisecond)
		h.want(h.state(), PrepareAbort)
	})
}

// The coordinator's own abort uses the level of transaction.version, regardless of the producer's requests.
func TestTimeoutUsesFeatureLevel(t *testing.T) {
	for level := range int16(3) {
		withHarness(t, func(h *harness) {
			h.level = level
			p := h.begin(0)
			h.want(h.add(p), nil)
			h.want(h.markersAfter(pastTimeout), []coordinator.Marker{{ProducerID: 100, ProducerEpoch: 1, TransactionVersion: level}})
			h.want([]any{h.add(p), h.end(p, true, 0), h.init(p)}, []any{ErrFenced, ErrFenced, Producer{100, 1}})
		})
	}
}

func TestTwoPhaseCommitNeverTimesOut(t *testing.T) {
	withHarness(t, func(h *harness) {
		x := inState(Ongoing)
		x.TimeoutMs = math.MaxInt32
		h.load(x)
		time.Sleep(100 * 24 * time.Hour)
		h.want([]any{h.state(), h.end(current, true, 2)}, []any{Ongoing, Producer{100, 6}})
	})
}

func TestExpirationCountsFromLastWrite(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(0)
		time.Sleep(23 * time.Hour)
		h.want([]any{h.add(p), h.end(p, true, 0)}, []any{nil, p})
		time.Sleep(23 * time.Hour)
		h.failover() // loading does not restart the period
		h.want(h.state(), CompleteCommit)
		time.Sleep(time.Hour + time.Second)
		h.want([]any{h.state(), h.add(p)}, []any{ErrUnknownID, ErrOtherProducer})
		h.want(h.init(p), Producer{1, 0})
	})
}

func TestRequestsWaitForMarkers(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.markerGate = make(chan struct{})
		p := h.begin(0)
		h.want([]any{h.add(p), h.end(p, true, 0)}, []any{nil, p})
		start := time.Now()
		h.want([]any{h.add(p), h.end(p, true, 0), h.init(NoProducer)}, []any{ErrConcurrent, ErrConcurrent, ErrConcurrent})
		h.want(time.Since(start), 3*h.o.ConcurrentWait)

		ctx, cancel := context.WithTimeout(h.t.Context(), time.Millisecond)
		defer cancel()
		h.want(valueOrError(h.Init(ctx, "x", NoProducer, 1, creator)), ErrConcurrent)
		h.want(valueOrError(h.Init(h.t.Context(), "other", NoProducer, 1, creator)), Producer{1, 0})
		h.want(time.Since(start), 3*h.o.ConcurrentWait+time.Millisecond)

		// A prepared transaction neither times out nor expires.
		time.Sleep(2 * h.o.Expiration)
		h.want(h.state(), PrepareCommit)
		close(h.markerGate)
		h.want(h.add(p), nil)
	})
}

// A request that waits for the markers gets the completion into its own write. Its reply rests on both or on neither.
func TestCompletionSharesTheNextWrite(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(0)
		whileMarking := func(request func() any) any {
			h.markerGate = make(chan struct{})
			h.want(h.end(p, true, 0), p)
			time.AfterFunc(time.Millisecond, func() { close(h.markerGate) })
			return request()
		}
		h.want(h.add(p), nil)
		h.want(whileMarking(func() any {
			h.failAppends(nil, errNotEnoughReplicas) // a second append would fail
			return h.add(p)
		}), nil)
		h.want(h.logged(), []string{"Empty 100/0", "Ongoing 100/0", "PrepareCommit 100/0", "CompleteCommit 100/0", "Ongoing 100/0"})
		h.failAppends()
		h.wantAppendError(whileMarking(func() any {
			h.failAppends(errNotEnoughReplicas)
			return h.add(p)
		}))
		h.want([]any{h.state(), h.add(p)}, []any{PrepareCommit, nil})

		// A retry shares the write too, and a request may also have given up.
		h.want([]any{whileMarking(func() any { return h.end(p, true, 0) }), h.state(), h.add(p)}, []any{p, CompleteCommit, nil})
		ctx, cancel := context.WithTimeout(h.t.Context(), time.Microsecond)
		defer cancel()
		h.want(whileMarking(func() any { return valueOrError(h.Init(ctx, "x", NoProducer, 1, creator)) }), ErrConcurrent)
		time.Sleep(markerDelay + 2*completionDelay)
		h.want(h.state(), CompleteCommit)
	})
}

// A coordinator that resigns fails the waiting requests and stops writing markers. Its successor completes the transaction.
func TestFailoverCompletesPreparedTransaction(t *testing.T) {
	for commit, final := range map[bool]string{true: "CompleteCommit 1/0", false: "CompleteAbort 1/0"} {
		withHarness(t, func(h *harness) {
			p, next := h.begin(maxProducerEpoch), Producer{1, 0}
			h.want([]any{h.add(p), h.end(p, commit, 2)}, []any{nil, next})
			time.AfterFunc(markerDelay/2, func() { h.Resign(0, 1) })
			h.want(h.add(next), coordinator.ErrNotCoordinator)
			h.want(len(h.markersAfter(time.Second)), 0)

			h.Lead(0, 7)
			h.want(h.markersAfter(time.Second), []coordinator.Marker{
				{ProducerID: 100, ProducerEpoch: math.MaxInt16, Commit: commit, CoordinatorEpoch: 7, TransactionVersion: 2},
			})
			h.want(len(h.markedPartitions), len(partitions))
			h.want(h.logged()[3:], []string{final})
			h.want([]any{h.end(p, commit, 2), h.add(next)}, []any{next, nil})
		})
	}
}

func TestRequestsWhileLoading(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.loadGate = make(chan struct{})
		p := h.begin(0)
		h.want([]any{h.init(p), h.add(p), h.state()}, []any{coordinator.ErrLoading, coordinator.ErrLoading, coordinator.ErrLoading})
		h.want(valueOrError(h.List(h.t.Context(), nil)), coordinator.ErrLoading)
		ctx, cancel := context.WithCancel(h.t.Context())
		cancel()
		h.want(valueOrError(h.Describe(ctx, "x")), coordinator.ErrClosed)
		close(h.loadGate)
		h.want(h.state(), Empty)
	})
}

// Loading keeps the last record of each ID, applies tombstones, and skips a corrupt record.
func TestLoadAndList(t *testing.T) {
	withHarness(t, func(h *harness) {
		store := func(id string, state State) {
			x := inState(state)
			x.ID, x.TimeoutMs, x.StartMs, x.updatedMs = id, 60_000, time.Now().UnixMilli(), time.Now().UnixMilli()
			h.store(x.record(2, true))
		}
		store("c", Empty)
		store("expired", CompleteAbort)
		store("b", Empty)
		h.store(coordinator.Record{Key: deadTransaction("b").record(2, true).Key, Value: []byte{0}})
		store("c", Ongoing)
		store("expired", Dead)
		store("a", CompleteCommit)
		h.Lead(0, 0)
		list := func(wanted func(*Transaction) bool) (got []string) {
			all, err := h.List(h.t.Context(), wanted)
			h.want(err, nil)
			for _, x := range all {
				got = append(got, x.ID+" "+x.State.String())
			}
			return got
		}
		h.want(list(func(*Transaction) bool { return true }), []string{"a CompleteCommit", "b Empty", "c Ongoing"})
		h.want(list(func(x *Transaction) bool { return x.State == Ongoing }), []string{"c Ongoing"})
		h.Resign(0, 0)
		h.want(len(list(nil)), 0)
	})
}

// Concurrent InitProducerId requests for one ID are serialized, so no two producers get the same epoch.
func TestConcurrentInitsGetDistinctEpochs(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.loadGate = make(chan struct{})
		h.begin(0)
		const producers = 8
		results := make(chan any, producers)
		for range producers {
			go func() { results <- h.init(NoProducer) }()
		}
		synctest.Wait()
		close(h.loadGate)
		got, want := map[any]bool{}, map[any]bool{}
		for i := range int16(producers) {
			got[<-results], want[Producer{100, i + 1}] = true, true
		}
		h.want(got, want)
	})
}

// zeroSource makes every allocation of a producer ID fail.
type zeroSource struct{}

func (zeroSource) Uint64() uint64 { return 0 }

// While no producer ID can be allocated, requests that need one fail without a change, but a timeout still aborts.
func TestProducerIDUnavailable(t *testing.T) {
	withHarness(t, func(h *harness) {
		h.idFaults = rand.New(zeroSource{})
		p := h.begin(maxProducerEpoch)
		h.want([]any{h.init(p), h.add(p), h.end(p, true, 2), h.state()}, []any{errNoController, nil, errNoController, Ongoing})
		time.Sleep(pastTimeout)
		h.want(h.logged()[2:], []string{"PrepareAbort 100/32767", "CompleteAbort 100/32767"})
		h.want(h.end(p, false, 2), errNoController)
		h.idFaults = nil
		h.want(h.end(p, false, 2), Producer{1, 0})
	})
}

// An abort without partitions is not counted as a transaction.
func TestDurationsAreRecorded(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(0)
		for _, commit := range []bool{true, true, false} {
			h.want(h.add(p), nil)
			p = h.end(p, commit, 2).(Producer)
		}
		h.want(h.end(p, false, 2), Producer{100, 4})
		time.Sleep(time.Second)
		h.want([]int64{h.Times.Committed.Count(), h.Times.Aborted.Count()}, []int64{2, 1})
	})
}

// A request that needs the completion of a transaction fails with that write, instead of repeating it without a backoff.
func TestFailedCompletionFailsTheRequest(t *testing.T) {
	withHarness(t, func(h *harness) {
		p := h.begin(0)
		h.want([]any{h.add(p), h.end(p, true, 2)}, []any{nil, Producer{100, 1}})
		h.failAppends(errNotEnoughReplicas)
		h.wantAppendError(h.end(p, true, 2))
		h.want(h.end(p, true, 2), Producer{100, 1})
	})
}
