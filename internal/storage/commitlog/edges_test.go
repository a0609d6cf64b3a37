package commitlog

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/vfs"
)

// max.compaction.lag.ms shortens the life of a segment in compacted logs only.
func TestMaxSegmentMs(t *testing.T) {
	for compact, want := range map[bool]int64{true: 10, false: 100} {
		c := Config{SegmentMs: 100, MaxCompactionLagMs: 10, Compact: compact}
		if got := c.maxSegmentMs(); got != want {
			t.Errorf("compact %t: got %d, want %d", compact, got, want)
		}
	}
}

// IncrementHighWatermark reports no change if the high watermark stays, so that waiting requests are not woken.
func TestHighWatermarkThatStays(t *testing.T) {
	l := openLog(t, testOptions(vfs.NewMem()))
	mustAppend(t, l, spec{records: 2}.build(t))
	l.SetHighWatermark(1)
	if got := [3]bool{l.IncrementHighWatermark(1), l.IncrementHighWatermark(2), l.IncrementHighWatermark(3)}; got != [3]bool{false, true, false} {
		t.Errorf("to 1, 2 and 3 of 2: moved %v", got)
	}
}

// Retention has deleted the start of a transaction that is open since offset 0. The remaining batches show a later
// start, which Check accepts.
func TestCheckOfTxnOpenSinceOffsetZero(t *testing.T) {
	l := openLog(t, testOptions(vfs.NewMem()))
	data := inTransactions(t, l)
	data(1, "deleted")
	must(t, l.Roll())
	data(1, "kept")
	must(t, l.IncrementLogStart(1))
	if n, err := l.DeleteOldSegments(hold.Unchecked(), testTime); n != 1 || err != nil || l.Producers()[0].TxnStartOffset != 0 {
		t.Fatalf("deleted %d segments, %v; producers %+v", n, err, l.Producers())
	}
	mustCheck(t, l)
}
