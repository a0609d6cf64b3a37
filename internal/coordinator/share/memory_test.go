package share

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// limitMemory gives the manager an account for a heap limit. It must have no session yet.
func (h *harness) limitMemory(heap int64) *statebudget.Account {
	h.o.Memory = statebudget.New(heap).Account(statebudget.ShareState)
	h.o.MaxSessions = 10_000
	return h.o.Memory
}

func (h *harness) openThrowaway(i int) (*Session, error) {
	return h.Open(h.t.Context(), fmt.Sprint("throwaway-", i), Member{ID: "m", ClientID: "flood", Principal: "User:a"}, []ID{testID})
}

func TestFullMemoryRejectsOnlyNewSessions(t *testing.T) {
	run(t, func(h *harness) {
		account := h.limitMemory(1 << 20)
		account.Add(account.Limit()) // the share coordinator's state
		h.produce(1, 1)
		a := h.join("a")
		a.expect(Fetch{MaxRecords: 1}, "0-0#1")

		var sessions []*Session
		s, err := h.openThrowaway(0)
		for ; err == nil && len(sessions) < 1000; s, err = h.openThrowaway(len(sessions)) {
			sessions = append(sessions, s)
		}
		if !errors.Is(err, ErrSessionLimit) || !strings.Contains(err.Error(), "share_state") {
			t.Fatalf("got %v after %d sessions, want an error that names the limit", err, len(sessions))
		}
		if by, _ := account.MainCreator(); by.ClientID != "flood" {
			t.Errorf("the main creator is %v", by)
		}

		a = h.join("a") // replaces its session
		a.acks(nil, ack(0, 0, Accept))
		a.gets("1-1#1")

		a.Close()
		for _, s := range sessions {
			s.Close()
		}
		synctest.Wait()
		if got := account.Used() - account.Limit(); got != 0 {
			t.Errorf("%d bytes are counted without a session", got)
		}
	})
}

func TestCrowdedWindowTakesNoNewRecords(t *testing.T) {
	run(t, func(h *harness) {
		account := h.limitMemory(1 << 20)
		h.configure(func(s *Settings) { s.MaxRecordLocks = 2000 })
		h.produce(2*crowdedSpans, 10)
		a := h.join("a")
		a.expect(Fetch{MaxRecords: 1}, "0-127#1")
		account.SetPart(0.01)
		before := account.Used()
		for offset := int64(1); offset < 2*crowdedSpans; offset += 2 {
			a.acks(nil, ack(offset, offset, Accept))
		}
		if got := account.Used() - before; got < int64(2*crowdedSpans*spanBytes) {
			t.Errorf("the spans are counted with %d bytes", got)
		}
		a.gets("")
		for offset := int64(0); offset < 2*crowdedSpans; offset += 2 {
			a.acks(nil, ack(offset, offset, Accept))
		}
		a.gets("128-137#1")
	})
}

func TestMemoryEstimate(t *testing.T) {
	// The size of a stack depends on the build and on earlier goroutines, so the test takes the usual one.
	const count, stackBytes = 2000, 4 << 10
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	run(t, func(h *harness) {
		account := h.limitMemory(0)
		before := heap()
		for i := range count {
			s, err := h.openThrowaway(i)
			h.must(err)
			(&consumer{Session: s, h: h}).gets("")
		}
		got, want := account.Used(), heap()-before+count*stackBytes
		if got < want*85/100 || got > want*5/4 {
			t.Errorf("counted %d bytes, but the sessions take %d", got, want)
		}
	})
}
