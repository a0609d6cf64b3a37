package producer

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// A corrupt range affects the producer state only if it overlaps the replayed offsets. It does not if it starts at
// their end, as after a truncation, or ends at their start.
func TestReplayUpToCorruption(t *testing.T) {
	mem := vfs.NewMem()
	var file []byte
	for offset, set := range [][]byte{
		spec{producer: &record.Producer{ID: 1}, txn: true}.build(t), marker(2, 0, true, 0), marker(2, 0, true, 0),
		spec{}.build(t), spec{}.build(t), spec{}.build(t),
	} {
		b := record.Batch(set)
		b.SetBaseOffset(int64(offset))
		if b.IsControl() {
			clear(b)
		}
		file = append(file, b...)
	}
	must(t, vfs.WriteFileAtomic(mem, segment.Name(0, segment.LogFile, ""), file))
	s, err := segment.Open(mem, ".", 0, segment.Config{})
	must(t, err)
	defer s.Abandon()
	s.EnableQuarantine(6)
	_, err = s.Scrub(nil)
	must(t, err)
	if d := s.CorruptRanges(); len(d) != 1 || d[0].First != 1 || d[0].End != 3 {
		t.Fatalf("corrupt ranges %+v, want [1,3)", d)
	}
	f := func(start, end int64, want bool) {
		t.Helper()
		state := NewState(0)
		must(t, replaySegment(state, s, 1)) // the transaction is open
		state.End = start
		must(t, replaySegment(state, s, end))
		if got := len(state.unresolved) > 0; got != want {
			t.Errorf("[%d,%d): unresolved %v, want %v", start, end, got, want)
		}
	}
	f(0, 1, false)
	f(1, 1, false)
	f(1, 2, true)
	f(2, 6, true)
	f(3, 6, false)
}
