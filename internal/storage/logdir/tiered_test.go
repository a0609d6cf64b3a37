package logdir

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

func tieredConfig(string) commitlog.Config {
	c := commitlog.DefaultConfig()
	c.Tiered, c.RetentionMs, c.LocalRetentionBytes = true, -1, 1
	return c
}

func loadTiered(t *testing.T, fsys vfs.FS) *Manager {
	t.Helper()
	m := mustOpen(t, testConfig(fsys, "/a", "/b"))
	must(t, m.Load(t.Context(), LoadOptions{LogConfig: tieredConfig}))
	return m
}

// withTieredLog returns a manager with a log of the offsets 0 to 29, of which those below 20 are remote. A transaction
// begins at the remote offset 9 and is aborted at the local offset 29.
func withTieredLog(t *testing.T, fsys vfs.FS) (*Manager, *commitlog.Log) {
	t.Helper()
	m := loadTiered(t, fsys)
	l, err := m.Create(orders0, ordersID, tieredConfig(""), m.Dirs()[0].ID, true)
	must(t, err)
	mustAppend(t, l, 9)
	_, err = l.AppendAsLeader(logtest.Values(t, record.BuilderOptions{Producer: &record.Producer{ID: 7}, Transactional: true}, "v"), 0, commitlog.AppendOptions{})
	must(t, err)
	mustAppend(t, l, 10)
	must(t, l.Roll())
	mustAppend(t, l, 9)
	_, err = l.AppendAsLeader(record.EndTxnMarker(record.EndTxn{Type: record.ControlAbort, ProducerID: 7}), 0, commitlog.AppendOptions{Origin: record.Coordinator})
	must(t, err)
	l.SetHighWatermark(30)
	l.SetTieredEnd(19)
	m.retain(time.Now())
	must(t, l.Flush())
	return m, l
}

func describeTiered(t *testing.T, l *commitlog.Log) string {
	t.Helper()
	o := l.Offsets()
	aborted, err := l.AbortedIn(0, 20)
	must(t, err)
	return fmt.Sprint(o.LogStart, o.LocalStart(), o.End, l.Epochs(), l.NumProducers(), aborted, l.Quarantine())
}

func TestTieredLogStartIsStored(t *testing.T) {
	fsys := vfs.NewMem()
	m, l := withTieredLog(t, fsys)
	for _, start := range []int64{0, 4} {
		must(t, l.IncrementLogStart(start))
		must(t, m.SyncLogStarts([]topic.Partition{orders0})[orders0])
		want := fmt.Sprintf("%d 20 30 [{0 %[1]d}] 1 [{7 9 29 30}] []", start)
		if got := describeTiered(t, loadTiered(t, fsys.CrashClone(nil)).Log(orders0)); got != want {
			t.Errorf("after a crash: got %s, want %s", got, want)
		}
		mustClose(t, m)
		rows, err := checkpoint.ReadOffsets(fsys, "/a/"+checkpoint.LogStartOffsets)
		if offset, ok := rows[orders0]; err != nil || !ok || offset != start {
			t.Errorf("Kafka's checkpoint: got %v, %v, want %d", rows, err, start)
		}
		m = loadTiered(t, fsys)
		l = m.Log(orders0)
		if got := describeTiered(t, l); got != want {
			t.Errorf("after a shutdown: got %s, want %s", got, want)
		}
	}
}

func TestMoveTieredLog(t *testing.T) {
	fsys := vfs.NewMem()
	m, l := withTieredLog(t, fsys)
	must(t, l.IncrementLogStart(4))
	want := describeTiered(t, l)
	mustMove(t, m, orders0, "/b")
	if l = m.Log(orders0); describeTiered(t, l) != want || l.TieredEnd() != 19 {
		t.Errorf("got %s and the tiered end %d, want %s", describeTiered(t, l), l.TieredEnd(), want)
	}
	if got := describeTiered(t, loadTiered(t, fsys.CrashClone(rand.New(rand.NewPCG(1, 1)))).Log(orders0)); got != want {
		t.Errorf("after a crash: got %s, want %s", got, want)
	}
	mustClose(t, m)
}

// A power failure while a follower's log is emptied or restarted never looks like a loss, never raises the log start
// above the leader's, and never leaves a log that continues after remote records without their producers.
func TestCrashInTieredRestart(t *testing.T) {
	_, leader := withTieredLog(t, vfs.NewMem())
	state, err := leader.RemoteState()
	must(t, err)
	state.LogStart, state.End = 4, 1<<40
	for name, step := range map[string]func(*Manager) error{
		"restart":  func(m *Manager) error { return m.RestartAfter(orders0, state) },
		"truncate": func(m *Manager) error { return m.TruncateTo(orders0, 10) },
	} {
		fsys := vfs.NewMem()
		m, _ := withTieredLog(t, fsys)
		must(t, m.writeAllCheckpoints(m.dirs[0]))
		var mu sync.Mutex
		var crashes []*vfs.Mem
		crash := func() {
			mu.Lock()
			defer mu.Unlock()
			crashes = append(crashes, fsys.CrashClone(rand.New(rand.NewPCG(uint64(len(crashes)), 0))))
		}
		fsys.SetHook(func(op vfs.Op) error {
			if op.Kind.Changes() {
				crash()
			}
			return nil
		})
		must(t, step(m))
		fsys.SetHook(nil)
		mustClose(t, m)
		for i, crashed := range crashes {
			m := loadTiered(t, crashed)
			l, err := m.Create(orders0, ordersID, tieredConfig(""), uuid.Zero, false)
			must(t, err)
			o := l.Offsets()
			forgot := o.LogStart < o.LocalStart() && !l.RestartIncomplete() && l.NumProducers() == 0
			if o.LogStart > 4 || forgot || len(l.Quarantine()) > 0 {
				t.Errorf("%s, crash %d: %s", name, i, describeTiered(t, l))
			}
			mustClose(t, m)
		}
		if want := fmt.Sprint(4, state.End, state.End, " [{0 4}] 1 [] []"); name == "restart" && describeTiered(t, loadTiered(t, fsys).Log(orders0)) != want {
			t.Errorf("the restarted log is not %s", want)
		}
	}
}
