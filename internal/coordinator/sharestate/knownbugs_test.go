package sharestate

import "testing"

// A delayed copy of the first initialization arrives after the group has begun to consume. With
// share.auto.offset.reset=latest, applying it would skip all records that are not acknowledged yet.
func TestDelayedInitialization(t *testing.T) {
	withHarness(t, 500, func(h *harness) {
		first, progress := State{StateEpoch: 2, StartOffset: -1}, State{2, 0, 10, 1, []Batch{{12, 12, Acknowledged, 1}}, LogEpoch{}}
		h.do(Initialize, key, first)
		h.do(Write, key, progress)
		for range 2 {
			h.do(Initialize, key, first)
			h.want(h.do(Read, key, State{}), progress)
			h.reload()
		}
		h.do(Initialize, key, State{StateEpoch: 3, StartOffset: -1})
		h.want(h.do(Summarize, key, State{}).StartOffset, int64(-1))
	})
}
