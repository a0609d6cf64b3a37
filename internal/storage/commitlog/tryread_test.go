package commitlog

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

func (h *outcomeLog) wantTryRead(offset int64, want error) {
	h.t.Helper()
	h.wantCheap("TryRead", func() {
		r, err := h.l.TryRead(offset, 3000, ReadCommitted, segment.WholeFirst)
		r.Slice.Release()
		if !errors.Is(err, want) {
			h.t.Fatalf("TryRead at offset %d: got %v, want %v", offset, err, want)
		}
	})
}

func TestTryReadLeavesLongScansToPrepareRead(t *testing.T) {
	for _, n := range []int{4000, 12000} {
		h := newOutcomeLog(t, n)
		h.restart("Kafka", nil)
		_, err := h.fetch(2) // verifies the checksums of the response
		must(t, err)
		h.wantTryRead(0, ErrNotReady)

		stop := errors.New("stop")
		ready, err := h.l.PrepareRead(0, 3000, ReadCommitted, segment.WholeFirst, func(int) error { return stop })
		if ready || !errors.Is(err, stop) {
			t.Fatalf("stopped scan: got %v, %v", ready, err)
		}

		calls := 0
		ready, err = h.l.PrepareRead(0, 3000, ReadCommitted, segment.WholeFirst, func(int) error {
			calls++
			if calls == 1 { // deadlocks if TryRead waits for this scan
				h.wantTryRead(0, ErrNotReady)
				h.wantTryRead(100, nil)
			}
			return nil
		})
		if !ready || err != nil || calls == 0 {
			t.Fatalf("got %v, %v after %d calls, want a completed scan", ready, err, calls)
		}
		h.wantTryRead(0, nil)
		h.wantCheap("the background task", func() { must(t, h.l.VerifyTxnIndexes(func(int) error { return nil })) })
		h.fetchAll()
	}
}

func TestManyAbortsAreNotLookedUpOneByOne(t *testing.T) {
	f := func(how, what string, do func(*outcomeLog) error) {
		for _, n := range []int{1000, 3000} {
			h := newOutcomeLog(t, n)
			h.end(1, true) // a marker without an index entry, as compaction leaves it
			h.restart(how, nil)
			var read atomic.Int64
			h.mem.SetHook(func(op vfs.Op) error {
				if op.Kind == vfs.OpRead {
					read.Add(op.Size)
				}
				return nil
			})
			must(t, do(h))
			size := h.l.Offsets().active().Size()
			if read.Load() > 10*size {
				t.Errorf("%s after a %s shutdown read %d bytes, want a few passes over the segment of %d", what, how, read.Load(), size)
			}
			h.fetchAll()
		}
	}
	truncate := func(h *outcomeLog) error { return h.l.TruncateTo(h.l.Offsets().End - 1) }
	f("clean", "a truncation", truncate)
	f("Kafka", "a truncation", truncate)
	f("Kafka", "a scan", func(h *outcomeLog) error { return h.l.txns.Verify((*txnLog)(h.l), h.l.Offsets().active()) })
}

// writeLarge appends n batches of 10 KB to the transaction of a producer.
func (h *outcomeLog) writeLarge(id int64, n int) {
	for range n {
		p := &record.Producer{ID: id, BaseSequence: h.sequence[id]}
		info := mustAppend(h.t, h.l, spec{producer: p, txn: true, size: 10_000}.build(h.t))
		h.open[id] = append(h.open[id], info.FirstOffset)
		h.sequence[id]++
	}
}

func TestMarkerSearchSkipsRecords(t *testing.T) {
	h := newOutcomeLog(t, 1)
	first := h.l.Offsets().End
	h.writeLarge(1, 100)
	h.end(1, true)
	h.restart("Kafka", nil)
	h.wantTryRead(first, nil)
	h.fetchAll()
}

// If the search missed the corrupt ABORT marker, it would take the producer's next marker, which is a commit.
func TestMarkerSearchNoticesCorruptMarker(t *testing.T) {
	for i := range int64(78) {
		h := newOutcomeLog(t, 1)
		first := h.l.Offsets().End
		h.writeLarge(1, 4)
		position := h.l.Offsets().active().Size()
		h.end(1, true)
		h.writeLarge(1, 4)
		h.end(1, false)
		h.restart("Kafka", func() {
			h.rot(logName(h.second), func(b []byte) []byte { b[position+i] ^= 0x21; return b })
		})
		_, err := h.fetch(first)
		must(t, segment.IgnoreCorrupt(err))
	}
}
