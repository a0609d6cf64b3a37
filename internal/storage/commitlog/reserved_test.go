package commitlog

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// A restore sends the batches of several segments at once.
func TestFetchedSetSpansSeveralSegments(t *testing.T) {
	mem := vfs.NewMem()
	must(t, vfs.MkdirAll(mem, "/data", 0o755))
	l := openLog(t, durableOptions(mem))
	var set []byte
	var next int64
	for range 5 {
		last := next + topic.OffsetMargin
		set = slices.Concat(set, replicated(t, spec{tag: "a"}, next, 0), record.GapBatch(next+1, last, 0, -1))
		next = last + 1
	}
	info, err := l.AppendAsFollower(set, 0)
	must(t, err)
	if info.FirstOffset != 0 || info.LastOffset != next-1 || info.Count != 5 || l.Offsets().End != next {
		t.Errorf("got %+v and the log end %d, want 5 records below %d", info, l.Offsets().End, next)
	}
}
