package compaction

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// Output that does not fit in one segment continues in another, which also gets the aborted transactions that end in it.
// The test exceeds the offset range, because exceeding the size takes 2 GiB.
func TestKAFKA20036OutputOverflows(t *testing.T) {
	const far = math.MaxInt32 + 10
	g := newTestLog(t)
	o := output{log: g.log, used: func(int) error { return nil }, bufSize: 1 << 20, aborted: []segment.AbortedTxn{{ProducerID: 1, LastOffset: far + 1}}}
	must(t, o.begin(0))
	for _, offset := range []int64{0, far, far + 1} {
		b := record.Batch(g.batch(kind{}, "a=1"))
		b.SetBaseOffset(offset)
		must(t, o.keep(b, 0, len(b), offset))
	}
	must(t, o.finish(time.Now()))
	var got []any
	for _, s := range o.segments {
		aborted, _, err := s.StoredAborted()
		must(t, err)
		got = append(got, s.BaseOffset(), s.Size()/o.segments[0].Size(), len(aborted))
		must(t, s.Close())
	}
	if want := []any{0, 1, 0, far, 2, 1}; fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("base offset, batches and aborted transactions of each segment: got %v, want %v", got, want)
	}
}

// A round that starts after an ABORT marker must not take the producer's later transactions for aborted. It would miss
// their tombstones, and the deleted keys would return. The sizes of the map let a round start at each record.
func TestKAFKA21410(t *testing.T) {
	for slots := range int64(6) {
		g := newTestLog(t)
		g.options.MapBytes = (2 + slots) * slotSize
		g.put(kind{}, "k=1")
		g.put(kind{producer: 1, txn: true}, "x=1")
		g.end(1, 0, record.ControlAbort)
		g.put(kind{}, "a=1", "b=1", "c=1", "d=1")
		g.put(kind{producer: 1, txn: true}, "k=2")
		g.end(1, 0, record.ControlCommit)
		g.roll()
		for g.plan().FirstDirty < g.plan().FirstUncleanable {
			g.clean()
		}
		g.wantRecords("3:a=1 4:b=1 5:c=1 6:d=1 7:k=2")
	}
}
