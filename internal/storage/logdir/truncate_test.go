package logdir

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

func ordersOf(i int) topic.Partition { return topic.Partition{Topic: "orders", Partition: int32(i)} }

// withLogs runs a manager with n logs in /a that hold the offsets 3 to 20 in two segments, all in the checkpoints.
func withLogs(t testing.TB, n int) (*Manager, *vfs.Mem) {
	t.Helper()
	fsys := vfs.NewMem()
	m := mustLoad(t, testConfig(fsys, "/a"))
	for i := range n {
		l := mustCreate(t, m, ordersOf(i))
		mustAppend(t, l, 10)
		must(t, l.Roll())
		mustAppend(t, l, 10)
		must(t, l.IncrementLogStart(3))
	}
	mustClose(t, m)
	return mustLoad(t, testConfig(fsys, "/a")), fsys
}

// stepsOfOneLog are operations that are applied to many logs in a row when a follower catches up or topics are deleted.
var stepsOfOneLog = map[string]func(*Manager, topic.Partition) error{
	"start after the end": func(m *Manager, p topic.Partition) error { return m.TruncateFullyAndStartAt(p, 100) },
	"start at 0":          func(m *Manager, p topic.Partition) error { return m.TruncateFullyAndStartAt(p, 0) },
	"truncate":            func(m *Manager, p topic.Partition) error { return m.TruncateTo(p, 10) },
	"delete records":      func(m *Manager, p topic.Partition) error { return m.Log(p).IncrementLogStart(7) },
	"delete":              func(m *Manager, p topic.Partition) error { return m.Delete(p) },
}

func TestStepOfOneLogDoesNotRewriteAllCheckpoints(t *testing.T) {
	const logs = 60
	for name, step := range stepsOfOneLog {
		m, fsys := withLogs(t, logs)
		var rewrites atomic.Int64
		fsys.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpRename && filepath.Dir(op.Name) == "/a" && filepath.Ext(op.Name) == ".tmp" {
				rewrites.Add(1)
			}
			return nil
		})
		for i := range logs {
			must(t, step(m, ordersOf(i)))
		}
		m.deletions.removeDue(time.Now().Add(time.Hour))
		if n := rewrites.Load(); n > 4+3*rewritesMax {
			t.Errorf("%s: %d files about all partitions were written for %d logs", name, n, logs)
		}
		mustClose(t, m)
		if exists(t, fsys, "/a/"+checkpoint.Truncations) {
			t.Errorf("%s: %s is left after a clean shutdown", name, checkpoint.Truncations)
		}
	}
}

// A crash at any point of a truncation must not look like data loss, restore deleted records, or leave a checkpoint
// above the log. This holds both when the checkpoints are rewritten and when gregor-truncations is used.
func TestCrashInTruncation(t *testing.T) {
	for name, step := range stepsOfOneLog {
		for _, rewrites := range []int{0, rewritesMax} {
			m, fsys := withLogs(t, 1)
			must(t, m.writeAllCheckpoints(m.dirs[0]))
			m.dirs[0].truncations.rewrites = rewrites
			rng := rand.New(rand.NewPCG(1, 2))
			crashes := make(chan *vfs.Mem, 1000)
			var seed atomic.Uint64
			fsys.SetHook(func(op vfs.Op) error {
				for i := 0; i < 3 && op.Kind.Changes(); i++ {
					crashes <- fsys.CrashClone(rand.New(rand.NewPCG(seed.Add(1), 0)))
				}
				return nil
			})
			must(t, step(m, orders0))
			fsys.SetHook(nil)
			for len(crashes) > 0 {
				wantNoLoss(t, fmt.Sprintf("%s, %d rewrites", name, rewrites), <-crashes)
			}
			if l := m.Log(orders0); l != nil { // new records are unflushed, even below the old recovery point
				mustAppend(t, l, 1)
				wantNoLoss(t, name+", then an append", fsys.CrashClone(rng))
			}
		}
	}
}

// The periodic tasks may flush a log and write the checkpoints just before its records are removed. That must not raise
// the checkpoints that were lowered for the truncation.
func TestCheckpointDuringTruncation(t *testing.T) {
	stays := func(entry) (int64, error) { return 10, nil }
	for _, rewrites := range []int{0, rewritesMax} {
		m, fsys := withLogs(t, 1)
		m.dirs[0].truncations.rewrites = rewrites
		var crashed *vfs.Mem
		must(t, m.truncate(orders0, 10, stays, func(l *commitlog.Log) error {
			must(t, l.FlushInBackground())
			m.checkpointAll(recoveryPoints)
			err := l.TruncateTo(10)
			crashed = fsys.CrashClone(nil)
			return err
		}))
		if got := checkpointText(t, crashed, "/a", recoveryPoints); got != "1, orders 0 10" {
			t.Errorf("%d rewrites: recovery points after a truncation to 10: %s", rewrites, got)
		}
		wantNoLoss(t, fmt.Sprintf("%d rewrites", rewrites), crashed)
	}
}

// The checkpoints follow the log again after a truncation that has failed.
func TestCheckpointAfterFailedTruncation(t *testing.T) {
	m, fsys := withLogs(t, 1)
	stays := func(entry) (int64, error) { return 10, nil }
	err := m.truncate(orders0, 10, stays, func(l *commitlog.Log) error {
		must(t, l.FlushInBackground())
		m.checkpointAll(recoveryPoints)
		return errDisk
	})
	if !errors.Is(err, errDisk) {
		t.Fatalf("got %v, want %v", err, errDisk)
	}
	m.checkpointAll(recoveryPoints)
	if got := checkpointText(t, fsys, "/a", recoveryPoints); got != "1, orders 0 20" {
		t.Errorf("recovery points of a log that ends at 20: %s", got)
	}
}

func wantNoLoss(t *testing.T, what string, fsys *vfs.Mem) {
	t.Helper()
	m := mustLoad(t, testConfig(fsys, "/a"))
	l := m.Log(orders0)
	if l == nil {
		l = mustCreate(t, m, orders0)
		if end := l.Offsets().End; end != 0 {
			t.Errorf("%s: a new log of the name starts at %d", what, end)
		}
	}
	if q := l.Quarantine(); len(q) > 0 {
		t.Errorf("%s: a crash left the loss %v", what, q)
	}
	if o := l.Offsets(); o.LogStart < 3 && o.End >= 10 {
		t.Errorf("%s: a crash left the offsets %d to %d, of which some were deleted", what, o.LogStart, o.End)
	}
	mustClose(t, m)
}

// A partition that is created under the name of a deleted one does not inherit its checkpoint entries.
func TestRecreatedLogInheritsNothing(t *testing.T) {
	for _, removed := range []bool{false, true} {
		m, fsys := withLogs(t, 2)
		must(t, m.Delete(orders0))
		if removed {
			m.deletions.removeDue(time.Now().Add(time.Hour))
			must(t, fsys.SyncDir("/a"))
		} else {
			must(t, mustCreate(t, m, orders0).Flush())
		}
		again := mustLoad(t, testConfig(fsys.CrashClone(nil), "/a"))
		mustCreate(t, again, orders0)
		wantState(t, again, orders0, [3]int64{0, 0, 0})
		wantState(t, again, orders1, [3]int64{3, 20, 20})
	}
}

// BenchmarkStepOfOneLog reports the cost per log, which should not grow with their number.
func BenchmarkStepOfOneLog(b *testing.B) {
	for name, step := range stepsOfOneLog {
		for _, logs := range []int{1000, 10_000} {
			b.Run(fmt.Sprintf("%s/%d", name, logs), func(b *testing.B) {
				for range b.N {
					b.StopTimer()
					m, _ := withLogs(b, logs)
					b.StartTimer()
					for i := range logs {
						must(b, step(m, ordersOf(i)))
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*logs), "ns/log")
			})
		}
	}
}
