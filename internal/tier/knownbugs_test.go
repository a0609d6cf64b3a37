package tier

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

// KAFKA-15351: after a restart or an election, the log start offset does not become the local start.
func TestKAFKA15351(t *testing.T) {
	run(t, func(w *world) {
		old, next := w.tiered(), w.node(2)
		old.stop()
		old.start()
		old.wantOffsets(0, 30, 29)
		next.write(0, 25, 5)
		pass(round)
		next.dropLocal()
		old.lead(-1)
		next.lead(1).wantOffsets(0, 30, 29)
		w.wantSegments("0-9 10-19 20-29")
	})
}

// KAFKA-15168, KAFKA-16511 and KAFKA-16890: leaders with different segment boundaries upload overlapping ranges. Both copies
// expire, and the log start offset never falls.
func TestKAFKA15168(t *testing.T) {
	run(t, func(w *world) {
		old, next := w.node(1).lead(0), w.node(2)
		old.write(0, 10, 10, 10)
		old.lead(-1)
		next.append(0, 5)
		w.must(next.log.Roll())
		next.append(0, 25)
		pass(time.Minute)
		next.write(1, 10, 10)
		next.lead(1).dropLocal()
		w.wantSegments("0-9 5-39 10-19 20-29 40-49")
		next.configure(retainBatches(45)) // offsets 5 to 9 count once, so deleting a segment would leave too little
		w.wantSegments("0-9 5-39 10-19 20-29 40-49")
		next.configure(retainMs(50 * time.Second))
		w.wantSegments("5-39 10-19 20-29 40-49")
		next.wantOffsets(10, 50, 49)
		next.configure(retainBatches(10))
		w.wantSegments("40-49")
		next.wantOffsets(40, 50, 49)
	})
}

// KAFKA-15241: after an unclean election, the new leader uploads its own records for offsets that the old one had uploaded.
func TestKAFKA15241(t *testing.T) {
	run(t, func(w *world) {
		old, next := w.node(1).lead(0), w.node(2)
		old.write(0, 20, 10)
		old.stop()
		next.write(0, 10)
		next.append(0, 5)
		pass(time.Minute)
		next.wantOffsets(0, 0, 14)
		next.write(1, 10) // from a leader that does not continue after the tier, such as Kafka
		next.lead(2).dropLocal()
		pass(grace)
		w.wantSegments("0-19 10-24 20-29")
		next.wantOffsets(0, 25, 24) // offsets 0 to 9 are only in a segment that ends with discarded records
		next.configure(retainMs(grace + time.Second))
		w.wantSegments("10-24 20-29")
		next.wantOffsets(15, 25, 24)
		pass(round)
		w.wantSegments("")
	})
}

// KAFKA-15479 and KAFKA-17062: for retention.bytes, a segment with several epochs counts once, and a failed copy not at all.
func TestKAFKA15479(t *testing.T) {
	run(t, func(w *world) {
		n := w.node(1).lead(9)
		n.configure(retainBatches(30))
		w.failOn(storetest.Put, "manifest", storetest.Fault{Err: storetest.ErrDown})
		for epoch := range int32(3) {
			n.append(2*epoch, 5)
			n.write(2*epoch+1, 5)
		}
		pass(2 * time.Minute)
		w.store.Heal()
		pass(2 * round)
		n.dropLocal()
		n.wantOffsets(0, 30, 29)
		n.write(9, 10)
		n.wantOffsets(10, 30, 39)
	})
}

// KAFKA-19952: while the store is down for longer than retention.ms, expired local segments are deleted.
func TestKAFKA19952(t *testing.T) {
	run(t, func(w *world) {
		n := w.tiered()
		n.configure(retainMs(time.Minute))
		w.store.Hang()
		n.write(0, 10, 10)
		pass(2 * time.Minute)
		n.dropLocal()
		o := n.log.Offsets()
		w.want("log start and local start", []int64{o.LogStart, o.LocalStart()}, []int64{50, 50})
		w.store.Heal()
		pass(2 * round)
		n.write(0, 10)
		n.wantOffsets(50, 50, 59)
		pass(grace + 2*round)
		w.wantSegments("")
	})
}
