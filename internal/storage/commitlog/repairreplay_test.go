package commitlog

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// A repair replays the later segments before it blocks appends, and then adds the batches that have arrived since.
func TestRepairReplaysBeforeTheSwap(t *testing.T) {
	fsys, l := corruptTwin(t, 0, false)
	must(t, l.Repair(0, sourceOf(t, twin(t, vfs.NewMem())), func() error {
		mustAppend(t, l, spec{tag: "txn", txn: true, producer: &record.Producer{ID: 9}}.build(t))
		fsys.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, segment.Name(3, segment.LogFile, "")) {
				t.Errorf("%v during the swap", op)
			}
			return nil
		})
		return nil
	}))
	fsys.SetHook(nil)
	l.SetHighWatermark(10)
	if l.NumProducers() != 3 || l.Offsets().LastStable != 9 {
		t.Errorf("got the producers %+v and the last stable offset %d, want three and 9", l.Producers(), l.Offsets().LastStable)
	}
}
