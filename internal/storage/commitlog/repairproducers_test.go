package commitlog

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// A follower skips the last batch of an idempotent producer. After the repair, it recognizes a retry of that batch.
func TestRepairRestoresProducerState(t *testing.T) {
	batch := func(sequence int32) []byte {
		return spec{tag: "b", producer: &record.Producer{ID: 7, BaseSequence: sequence}}.build(t)
	}
	disk := vfs.NewMem()
	good, l := openLog(t, testOptions(vfs.NewMem())), openLog(t, testOptions(disk))
	mustAppend(t, good, batch(0))
	mustAppend(t, good, batch(1))
	good.SetHighWatermark(2)
	if good.changesProducers(batch(0)) {
		t.Error("a batch that the producer state has would cause a rebuild")
	}
	mustAppend(t, l, batch(0))
	must(t, l.SkipLost(2, 0))
	mustAppend(t, l, spec{tag: "plain"}.build(t))
	l.SetHighWatermark(3)
	must(t, l.Flush())
	must(t, l.Repair(0, sourceOf(t, good)))
	for name, l := range map[string]*Log{"running": l, "restarted": openLog(t, testOptions(disk.CrashClone(nil)))} {
		info := mustAppend(t, l, batch(1))
		if !info.Duplicate || info.FirstOffset != 1 {
			t.Errorf("%s: the retry has offset %d, want a duplicate at 1", name, info.FirstOffset)
		}
	}
}
