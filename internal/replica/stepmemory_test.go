package replica

import (
	"strings"
	"testing"
	"time"
)

func TestStepMemory(t *testing.T) {
	withHarness(t, 2, func(t *testing.T, h *replicaHarness) {
		const size, partitions = 100 << 10, 5
		want := func(when string, batches int64) {
			t.Helper()
			got := h.nodes[2].current().StepMemory()
			if got < batches*size || got > batches*(size+100) {
				t.Errorf("%s: got %d bytes, want %d batches of %d", when, got, batches, size)
			}
		}
		h.create("t", 1, partitions)
		h.nodes[1].appendUnacknowledged(2, "first")
		h.wantNoStall(time.Second, time.Second)
		h.nodes[2].delay(5*time.Second, isAppend)

		h.nodes[1].appendUnacknowledged(2, strings.Repeat("v", size))
		time.Sleep(time.Second)
		want("with an overdue step", 1)
		h.nodes[1].appendUnacknowledged(4, strings.Repeat("v", size)) // a first write goes to a worker
		time.Sleep(time.Second)
		want("with a worker too", 2)
		time.Sleep(10 * time.Second)
		want("afterwards", 0)
		h.wantEqual(partitions)
	})
}
