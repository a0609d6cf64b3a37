package logdir

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestChangedHasOnlyTheLogsThatChanged(t *testing.T) {
	fsys := vfs.NewMem()
	m := mustLoad(t, testConfig(fsys, "/a"))
	var cursor commitlog.Cursor
	f := func(after string, want ...*commitlog.Log) {
		t.Helper()
		if got := m.Changed(&cursor); !slices.Equal(got, want) {
			t.Errorf("after %s: got %d logs, want %d", after, len(got), len(want))
		}
	}
	a, b := mustCreate(t, m, ordersPartition(0)), mustCreate(t, m, ordersPartition(1))
	f("their creation", b, a)
	mustAppend(t, a, 3)
	f("appends", a)
	must(t, a.Flush())
	f("a flush", a)
	b.EnterEpoch(3)
	f("an election", b)

	all := m.Changed(new(commitlog.Cursor))
	m.verifyTxnIndexes(t.Context(), all)
	m.storeTxnSummaries(t.Context(), all)
	m.expireProducers(time.UnixMilli(recordTime))
	m.retain(time.UnixMilli(recordTime))
	for k := range checkpointKinds {
		m.checkpointAll(k)
	}
	f("the periodic tasks")

	mustAppend(t, a, 1)
	must(t, m.Delete(a.Partition()))
	f("a deletion")
}

// The tasks that visit only changed logs have the same results as a visit of all.
func TestPeriodicTasksFollowRandomChanges(t *testing.T) {
	fsys, rng := vfs.NewMem(), rand.New(rand.NewPCG(1, 2))
	m := mustLoad(t, testConfig(fsys, "/a", "/b"))
	for step := range 1000 {
		l := mustCreate(t, m, ordersPartition(rng.IntN(8)))
		switch rng.IntN(8) {
		case 0:
			must(t, m.Delete(l.Partition()))
		case 1:
			must(t, l.Flush())
		case 2:
			must(t, l.IncrementLogStart(l.Offsets().HighWatermark))
		case 3:
			c := l.Config()
			c.Compact = !c.Compact
			l.SetConfig(c)
		default:
			if !l.Config().Compact { // the records have no keys
				mustAppend(t, l, 1)
			}
		}
		k := checkpointKind(rng.IntN(int(checkpointKinds)))
		m.checkpointAll(k)
		for _, d := range m.dirs {
			got, err := checkpoint.ReadOffsets(fsys, d.file(checkpointNames[k]))
			must(t, err)
			want, err := m.current(d, k)
			must(t, err)
			if !maps.Equal(got, want) {
				t.Fatalf("step %d: %s has %v, want %v", step, checkpointNames[k], got, want)
			}
		}
		want := maps.Collect(m.Placed())
		maps.DeleteFunc(want, func(l *commitlog.Log, _ string) bool { return !l.Config().Compact })
		if got := maps.Collect(m.Compacted()); !maps.Equal(got, want) {
			t.Fatalf("step %d: got %d compacted logs, want %d", step, len(got), len(want))
		}
	}
}
