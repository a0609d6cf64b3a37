package txn

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

var creator = statebudget.Creator{Principal: "User:shop", ClientID: "checkout"}

// limitMemory gives the coordinator an account for a heap limit. It must not lead a partition yet.
func (h *harness) limitMemory(heap int64) *statebudget.Account {
	h.o.Memory = statebudget.New(heap).Account(statebudget.TransactionalIDs)
	h.memory.account = h.o.Memory
	return h.o.Memory
}

// fill creates IDs until one is rejected, and returns the producers of the others.
func (h *harness) fill() (list []Producer) {
	for len(list) < 10_000 {
		p, err := h.Init(h.t.Context(), fmt.Sprint(len(list)), NoProducer, 60_000, creator)
		if err != nil {
			h.want(errors.Is(err, statebudget.ErrFull), true)
			return list
		}
		list = append(list, p)
	}
	h.t.Fatal("no ID was rejected")
	return nil
}

func manyPartitions(count int) (list []topic.Partition) {
	for i := range count {
		list = append(list, topic.Partition{Topic: "a", Partition: int32(i)})
	}
	return list
}

// storeIDs puts IDs into the log that were last used long ago.
func (h *harness) storeIDs(count int, state State, prefix string, partitions []topic.Partition) {
	for i := range count {
		x := deadTransaction(fmt.Sprint(prefix, i))
		x.Producer, x.State, x.Partitions, x.TimeoutMs = Producer{int64(i), 0}, state, partitions, 1
		h.store(x.record(2, true))
	}
}

func TestFullMemoryRejectsOnlyNewIDs(t *testing.T) {
	withHarness(t, func(h *harness) {
		account := h.limitMemory(256 << 10)
		zombie := h.begin(1)
		p := h.init(NoProducer).(Producer)
		h.fill()
		by, _ := account.MainCreator()
		h.want([]any{account.Short(), account.Used() <= account.Limit(), by}, []any{true, true, creator})

		records, lastID := len(h.logged()), h.lastID
		_, err := h.Init(h.t.Context(), "one more", NoProducer, 1, creator)
		h.want([]any{errors.Is(err, statebudget.ErrFull), len(h.logged()), h.lastID}, []any{true, records, lastID})

		time.Sleep(h.o.Expiration - time.Hour)
		h.want(h.init(zombie), ErrFenced)
		h.want(h.Add(h.t.Context(), &AddRequest{ID: "x", Producer: p, Partitions: manyPartitions(100)})[0], nil)
		h.want(h.end(p, true, 2), Producer{p.ID, p.Epoch + 1})
		h.want(h.init(NoProducer), Producer{p.ID, p.Epoch + 2})

		time.Sleep(2 * time.Hour)
		h.want(account.Used(), int64(idBytes+len("x")))
		h.want(len(h.fill()) > 100, true)
		h.Resign(0, 0)
		synctest.Wait()
		h.want(account.Used(), int64(0))
	})
}

func TestFullMemoryLimitsLargeTransactions(t *testing.T) {
	withHarness(t, func(h *harness) {
		account := h.limitMemory(256 << 10)
		h.Lead(0, 0)
		producers := h.fill()
		add := func(i, count int) error {
			return h.Add(h.t.Context(), &AddRequest{ID: fmt.Sprint(i), Producer: producers[i], Partitions: manyPartitions(count)})[0]
		}
		accepted := 0
		for i := range producers {
			if err := add(i, 100); err == nil {
				accepted++
			} else {
				h.want(errors.Is(err, statebudget.ErrFull), true)
			}
		}
		h.want(accepted > 0 && account.Used() < account.Limit()*4/3, true)
		h.want([]error{add(0, 100), add(accepted, freePartitions)}, []error{nil, nil})

		time.Sleep(2 * time.Minute) // the transactions time out
		h.want([]any{h.memory.partitions.Load(), add(accepted+1, 100)}, []any{int64(0), nil})
	})
}

func TestMemoryEstimate(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	f := func(state State, prefix string, partitions []topic.Partition) {
		withHarness(t, func(h *harness) {
			account := h.limitMemory(0)
			h.storeIDs(20_000, state, prefix, partitions)
			before := heap()
			h.Lead(0, 0)
			synctest.Wait()
			got, want := account.Used(), heap()-before
			if got < want*9/10 || got > want*5/4 {
				t.Errorf("%v with %d partitions: counted %d bytes, but the heap has grown by %d", state, len(partitions), got, want)
			}
		})
	}
	f(Empty, "checkout-", nil)
	f(Empty, strings.Repeat("x", 500), nil)
	f(Ongoing, "checkout-", manyPartitions(30))
}

// After a downtime, all IDs are due at once.
func TestOverdueIDsAreHandledInPortions(t *testing.T) {
	const count = 500
	withHarness(t, func(h *harness) {
		account := h.limitMemory(0)
		h.storeIDs(count, Empty, "idle", nil)
		h.Lead(0, 0)
		time.Sleep(2 * h.o.OverdueDelay)
		h.want([]any{len(h.logged()), account.Used()}, []any{2 * count, int64(0)})
		for _, b := range h.batches {
			h.want(int(b.Count()) <= timersPerTick, true)
		}
	})
	withHarness(t, func(h *harness) {
		h.storeIDs(count, Ongoing, "open", manyPartitions(1))
		h.markerGate = make(chan struct{})
		h.Lead(0, 0)
		time.Sleep(h.o.OverdueDelay + abortInterval/2)
		h.want(len(h.logged()), count+abortingMax)
		time.Sleep(abortInterval) // markers that hang do not stop the other aborts
		h.want(len(h.logged()), count+abortingMax+1)
		close(h.markerGate)
		h.want(len(h.markersAfter(count/abortingMax*2*markerDelay)), count)
	})
}
