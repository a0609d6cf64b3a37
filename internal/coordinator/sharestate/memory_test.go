package sharestate

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// limitMemory gives the coordinator an account for a heap limit. It must have no state yet.
func (h *harness) limitMemory(heap int64) *statebudget.Account {
	synctest.Wait()
	h.o.Memory = statebudget.New(heap).Account(statebudget.ShareState)
	return h.o.Memory
}

func throwaway(i int) Key { return Key{fmt.Sprint("throwaway-", i), topicID, 0} }

func TestFullMemoryRejectsOnlyNewSharePartitions(t *testing.T) {
	withHarness(t, 3, func(h *harness) {
		account := h.limitMemory(256 << 10)
		h.do(Initialize, key, State{})
		count := 0
		for ; count < 10_000 && h.try(Initialize, throwaway(count), State{}) == nil; count++ {
		}
		h.want(errors.Is(h.try(Initialize, throwaway(count), State{}), statebudget.ErrFull), true)
		h.want([]bool{account.Short(), account.Used() <= account.Limit()}, []bool{true, true})

		full := account.Used()
		h.do(Read, key, State{LeaderEpoch: 1})
		h.do(Write, key, State{LeaderEpoch: 1, StartOffset: -1, Batches: []Batch{{5, 5, Acknowledged, 1}}})
		h.want(account.Used() > full, true)
		h.do(Initialize, key, State{StateEpoch: 1})

		full = account.Used()
		h.onAppend(func() error { return errRejected })
		h.want(errors.Is(h.try(Delete, throwaway(0), State{}), errRejected), true)
		h.want(account.Used(), full)
		h.onAppend(nil)
		h.do(Delete, throwaway(0), State{})
		h.do(Delete, throwaway(1), State{})
		h.do(Initialize, throwaway(count), State{})

		h.Resign(0, h.epoch)
		synctest.Wait()
		h.want(account.Used(), int64(0))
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
	withHarness(t, 3, func(h *harness) {
		account := h.limitMemory(0)
		for i := range 10_000 {
			h.do(Initialize, throwaway(i), State{})
		}
		h.Resign(0, h.epoch)
		synctest.Wait()
		before := heap()
		h.reload()
		synctest.Wait()
		if got, want := account.Used(), heap()-before; got < want*9/10 || got > want*5/4 {
			t.Errorf("counted %d bytes, but the heap has grown by %d", got, want)
		}
	})
}

func TestTasksWriteInPortions(t *testing.T) {
	const count = 5*portionMax + 1
	withHarness(t, 3, func(h *harness) {
		account := h.limitMemory(0)
		for i := range count {
			h.do(Initialize, throwaway(i), State{})
		}
		wantWritten := func(records int64) {
			t.Helper()
			synctest.Wait()
			h.want(h.end, records)
			for _, b := range h.batches {
				h.want(b.Count() <= portionMax, true)
			}
		}
		time.Sleep(h.o.ColdSnapshotInterval)
		wantWritten(2 * count)
		h.Apply(h.changeMetadata(&metadata.RemoveTopicRecord{TopicID: topicID}))
		wantWritten(3 * count)
		h.want(account.Used(), int64(0))
	})
}
