package logdir

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// A flushedDir is a running manager with one directory, configured by broker keys.
type flushedDir struct {
	*testing.T
	m    *Manager
	fsys *vfs.Mem
	logs []*commitlog.Log

	syncs, logSyncs atomic.Int64 // of anything; of .log files
}

func startFlushedDir(t *testing.T, logs int, topicConfig map[string]string, settings ...string) *flushedDir {
	settings = append([]string{"log.flush.interval.messages=" + config.NoFlushLimit}, settings...)
	b, _, err := config.Parse(nil, "", append(settings, "log.dirs=/a", "node.id=1"))
	if err != nil {
		t.Fatal(err)
	}
	d := &flushedDir{T: t, fsys: vfs.NewMem()}
	c := BrokerConfig(b)
	c.FS, c.ClusterID = d.fsys, "cluster"
	c.RetentionInterval = 0
	d.m = mustLoad(t, c)
	for i := range logs {
		l, err := d.m.Create(topic.Partition{Topic: "orders", Partition: int32(i)}, ordersID, LogConfig(b.Topic(topicConfig)), uuid.Zero, true)
		if err != nil {
			t.Fatal(err)
		}
		d.logs = append(d.logs, l)
	}
	d.fsys.SetHook(d.count)
	d.m.Start(context.Background())
	return d
}

func isLogSync(op vfs.Op) bool { return op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".log") }

func (d *flushedDir) count(op vfs.Op) error {
	if op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir {
		d.syncs.Add(1)
	}
	if isLogSync(op) {
		d.logSyncs.Add(1)
	}
	return nil
}

func (d *flushedDir) wait(duration time.Duration) {
	time.Sleep(duration)
	synctest.Wait()
}

// load appends to all logs twice a second, and returns the greatest age that an unsynced record has reached.
func (d *flushedDir) load(duration time.Duration) (oldest time.Duration) {
	d.wait(499 * time.Millisecond) // so that each second check comes just before a round
	for end := time.Now().Add(duration); time.Now().Before(end); d.wait(500 * time.Millisecond) {
		for _, l := range d.logs {
			mustAppend(d, l, 1)
			since, _ := l.UnsyncedSince()
			oldest = max(oldest, time.Since(since))
		}
	}
	return oldest
}

func TestRecordsAreSyncedAfterOneSecond(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := startFlushedDir(t, 1, nil)
		mustAppend(t, d.logs[0], 3)
		if _, unsynced := d.logs[0].UnsyncedSince(); !unsynced || d.logSyncs.Load() > 0 {
			t.Fatal("the append has waited for a sync")
		}
		d.wait(time.Second)
		after := mustLoad(t, testConfig(d.fsys.CrashClone(nil), "/a"))
		if end := after.Log(orders0).Offsets().End; end != 3 {
			t.Errorf("after a power loss, the log ends at %d, want 3", end)
		}
		d.wait(time.Second)
		if got := checkpointText(t, d.fsys, "/a", recoveryPoints); got != "1, orders 0 3" {
			t.Errorf("recovery points: got %q", got)
		}
	})
}

// A stale recovery point would make the recovery after a crash read a minute of records.
func TestRecoveryPointOfDurableLogIsStoredSoon(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := startFlushedDir(t, 1, map[string]string{"flush.messages": "1"})
		mustAppend(t, d.logs[0], 3)
		must(t, d.logs[0].Flush())
		d.wait(2 * time.Second)
		if got := checkpointText(t, d.fsys, "/a", recoveryPoints); got != "1, orders 0 3" {
			t.Errorf("recovery points: got %q", got)
		}
	})
}

func TestIdleDirectoryMakesNoSyncs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := startFlushedDir(t, 3, nil)
		d.load(2 * time.Second)
		d.wait(2 * time.Minute)
		before := d.syncs.Load()
		d.wait(10 * time.Minute)
		if n := d.syncs.Load() - before; n > 0 {
			t.Errorf("got %d syncs", n)
		}
	})
}

func TestRecoveryPointsAreStoredUnderLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := startFlushedDir(t, 1, nil)
		d.load(5 * time.Second)
		if got := checkpointText(t, d.fsys, "/a", recoveryPoints); got != "1, orders 0 10" {
			t.Errorf("got %q", got)
		}
	})
}

func TestMorePartitionsLengthenTheInterval(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := startFlushedDir(t, 500, nil)
		if oldest := d.load(6 * time.Second); oldest > 2*time.Second {
			t.Errorf("a record was unsynced for %v", oldest)
		}
		if perRound := d.logSyncs.Load() / 6; perRound > 270 {
			t.Errorf("got %d syncs per round", perRound)
		}
	})
	for logs, want := range map[int]int{1: 1, 144: 1, 500: 2, 5000: 6} {
		if rounds := (logs + roundLimit(logs) - 1) / roundLimit(logs); rounds != want {
			t.Errorf("%d logs take %d rounds, want %d", logs, rounds, want)
		}
	}
}

func TestSlowDiskRestsBetweenRounds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := startFlushedDir(t, 1, nil)
		d.fsys.SetHook(func(op vfs.Op) error {
			if isLogSync(op) {
				time.Sleep(3 * time.Second)
			}
			return d.count(op)
		})
		began := time.Now()
		oldest := d.load(time.Minute)
		if took := time.Since(began); took > 61*time.Second {
			t.Errorf("appends have waited: the load took %v", took)
		}
		if _, blocked := d.logs[0].Blocked(); blocked {
			t.Error("the log counts as blocked")
		}
		if n := d.logSyncs.Load(); n != 10 || oldest > 9*time.Second {
			t.Errorf("got %d syncs and an age of %v, want 10 and at most 9s", n, oldest)
		}
		d.fsys.SetHook(nil)
		d.wait(10 * time.Second)
	})
}

func TestFlushKeysKeepTheirMeaning(t *testing.T) {
	const never = "9223372036854775807"
	f := func(wantSyncs int64, topicConfig map[string]string, settings ...string) {
		t.Helper()
		bubble.Test(t, func(t *testing.T) {
			d := startFlushedDir(t, 1, topicConfig, settings...)
			d.load(20 * time.Second)
			if got := d.logSyncs.Load(); got != wantSyncs {
				t.Errorf("%v, %v: got %d syncs in 20 s, want %d", topicConfig, settings, got, wantSyncs)
			}
		})
	}
	f(20, nil)
	f(0, nil, "log.flush.interval.ms="+never)
	f(0, nil, "log.flush.scheduler.interval.ms="+never)
	f(0, map[string]string{"flush.ms": never})
	f(4, nil, "log.flush.interval.ms=5000")
	f(4, map[string]string{"flush.ms": "5000"}, "log.flush.interval.ms="+never)
	f(2, nil, "log.flush.scheduler.interval.ms=10000")
}
