package sharestate

import (
	"testing"
	"time"
)

// A delayed copy of the first initialization arrives after the group has begun to consume. With
// share.auto.offset.reset=latest, applying it would skip all records that are not acknowledged yet.
func TestDelayedInitialization(t *testing.T) {
	withHarness(t, 500, func(h *harness) {
		first, progress := State{StateEpoch: 2, StartOffset: -1}, State{2, 0, 10, 1, []Batch{{12, 12, Acknowledged, 1}}, LogEpoch{Known: true}}
		h.do(Initialize, key, first)
		h.do(Write, key, progress)
		coldSnapshot := func() { time.Sleep(time.Hour) }
		for _, before := range []func(){func() {}, h.reload, coldSnapshot} {
			before()
			h.do(Initialize, key, first)
			h.want(h.do(Read, key, State{}), progress)
		}
		h.do(Initialize, key, State{StateEpoch: 3, StartOffset: -1})
		h.want(h.do(Summarize, key, State{}).StartOffset, int64(-1))
		h.do(Initialize, key, State{StateEpoch: 3, StartOffset: 7}) // a mirror sets and withdraws offsets in one epoch
		h.do(Initialize, key, State{StateEpoch: 3, StartOffset: -1})
		h.want(h.do(Summarize, key, State{}).StartOffset, int64(-1))
	})
}

// An update arrives after all share partitions have had their cold snapshot. It gets one too, so that the log is pruned.
func TestKAFKA21228(t *testing.T) {
	withHarness(t, 500, func(h *harness) {
		h.do(Initialize, key, State{})
		for offset, want := range []string{"S1", "S2"} {
			h.do(Write, key, acknowledge(int64(offset)))
			time.Sleep(time.Hour)
			h.want(h.logged(), want)
		}
	})
}
