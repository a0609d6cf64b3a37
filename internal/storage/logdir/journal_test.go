package logdir

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

const journalPath = "/a/" + checkpoint.Journal

func syncEach(string) commitlog.Config {
	c := commitlog.DefaultConfig()
	c.FlushMessages = 1
	return c
}

// loadJournaled loads durable logs with a journal, and creates those that are missing.
func loadJournaled(t *testing.T, fsys vfs.FS, partitions ...topic.Partition) *Manager {
	t.Helper()
	c := testConfig(fsys, "/a", "/b")
	c.JournalMemory = 2 * journal.DefaultChunkSize
	m := mustOpen(t, c)
	must(t, m.Load(context.Background(), LoadOptions{LogConfig: syncEach}))
	for _, p := range partitions {
		if m.Log(p) == nil {
			_, err := m.Create(p, ordersID, syncEach(""), m.dirs[0].id, true)
			must(t, err)
		}
	}
	synctest.Wait()
	return m
}

// appendDurably appends a record and waits until it can be acknowledged.
func appendDurably(t *testing.T, l *commitlog.Log, value string) error {
	t.Helper()
	set := logtest.Values(t, record.BuilderOptions{}, value)
	info, err := l.AppendAsLeader(set, max(l.LatestEpoch(), 0), commitlog.AppendOptions{Origin: record.Client})
	must(t, err)
	result := make(chan error, 1)
	l.AfterSync(info.FlushTo, syncedFunc(func(err error) { result <- err }), nil)
	return <-result
}

// hasEntries reports whether the journal of a directory has more than its header.
func hasEntries(t *testing.T, fsys vfs.FS, dir string) bool {
	info, err := fsys.Stat(dir + "/" + checkpoint.Journal)
	return err == nil && info.Size() > 36
}

func wantEnd(t *testing.T, m *Manager, p topic.Partition, want int64) {
	t.Helper()
	if got := m.Log(p).Offsets().End; got != want {
		t.Errorf("acknowledged records are lost: %v ends at %d, want %d", p, got, want)
	}
}

func TestLargeAppendsAreWrittenOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys := vfs.NewMem()
		l := loadJournaled(t, fsys, orders0).Log(orders0)
		large := strings.Repeat("L", journal.DefaultChunkSize/4)
		for _, value := range []string{"before", large, "after"} {
			must(t, appendDurably(t, l, value))
		}
		stored := readText(t, fsys, journalPath)
		if strings.Contains(stored, large[:100]) || !strings.Contains(stored, "after") {
			t.Error("the journal has the large batch, or lacks the small one after it")
		}
		wantEnd(t, loadJournaled(t, fsys.CrashClone(nil)), orders0, 3)
	})
}

func TestReplayDoesNotUndoRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys := vfs.NewMem()
		m := loadJournaled(t, fsys, orders0)
		l := m.Log(orders0)
		must(t, appendDurably(t, l, "expired"))
		l.SetHighWatermark(1)
		m.retain(time.Now().Add(365 * 24 * time.Hour))
		must(t, appendDurably(t, l, "kept"))
		m = loadJournaled(t, fsys.CrashClone(nil))
		if o := m.Log(orders0).Offsets(); o.LogStart != 1 || len(m.SetAsideEntries()) > 0 {
			t.Errorf("expired records are back: the log starts at %d, and %d directories are set aside", o.LogStart, len(m.SetAsideEntries()))
		}
		wantEnd(t, m, orders0, 2)
	})
}

// A replay finds a log by the name of its partition, which a future log does not have.
func TestFutureLogIsNotJournaled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys := vfs.NewMem()
		m := loadJournaled(t, fsys, orders0)
		must(t, m.Move(orders0, "/b"))
		must(t, appendDurably(t, m.Future(orders0), "copied"))
		if hasEntries(t, fsys, "/b") {
			t.Error("the journal has the records of a future log")
		}
	})
}

// Recovery would take a committed last batch for corrupt if the file gave it an earlier epoch.
func TestCommitStoresALaterLeaderEpoch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys := vfs.NewMem()
		l := loadJournaled(t, fsys, orders0).Log(orders0)
		must(t, appendDurably(t, l, "first"))
		l.SyncEpochs()
		l.EnterEpoch(1)
		must(t, appendDurably(t, l, "second"))
		stored, err := checkpoint.ReadEpochs(fsys.CrashClone(nil), l.Dir()+"/"+checkpoint.LeaderEpochs)
		if err != nil || len(stored) != 2 {
			t.Errorf("the stored epochs are %v, %v", stored, err)
		}
	})
}

// Linux drops the pages of a failed sync, and lets the next sync succeed.
func TestJournalOutlastsAFailedSync(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys := vfs.NewMem()
		m := loadJournaled(t, fsys, orders0)
		l := m.Log(orders0)
		must(t, appendDurably(t, l, "only copy"))
		var failed atomic.Bool
		fsys.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".log") && !failed.Swap(true) {
				return syscall.EIO
			}
			return nil
		})
		time.Sleep(time.Minute)
		if !failed.Load() || l.VoidJournal() == nil || len(m.OnlineDataDirs()) > 1 {
			t.Error("the failed sync has not ended the use of the directory")
		}
		_ = m.Close(context.Background())
		disk := fsys.CrashClone(nil)
		mustWrite(t, disk, l.Dir()+"/00000000000000000000.log", "")
		wantEnd(t, loadJournaled(t, disk), orders0, 1)
	})
}

// A corrupt or missing journal may have had records of any log. Their offsets are not assigned again, and an operator is told.
func TestLostJournalIsAHold(t *testing.T) {
	f := func(name string, restored int64, damage func(t *testing.T, disk *vfs.Mem, stored string)) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				fsys := vfs.NewMem()
				m := loadJournaled(t, fsys, orders0, orders1)
				must(t, appendDurably(t, m.Log(orders0), "first"))
				must(t, appendDurably(t, m.Log(orders1), "second"))
				must(t, appendDurably(t, m.Log(orders0), "third"))
				disk := fsys.CrashClone(nil)
				if loadJournaled(t, disk.CrashClone(nil)).Log(orders0).EndUnknown() {
					t.Error("with an intact journal, the log counts as incomplete")
				}
				damage(t, disk, readText(t, disk, journalPath))
				m = loadJournaled(t, disk)
				if !m.Log(orders0).EndUnknown() {
					t.Error("the log counts as complete")
				}
				if got := m.Log(orders1).SyncedEnd(); got != restored {
					t.Errorf("%d records of the other log are restored, want %d", got, restored)
				}
				isJournal := func(e *discard.Entry) bool { return e.IsLostJournal() && e.Unserved() && !e.Expires }
				if !slices.ContainsFunc(m.SetAsideEntries(), isJournal) {
					t.Error("the journal is no lasting hold")
				}
			})
		})
	}
	f("corrupt", 1, func(t *testing.T, disk *vfs.Mem, stored string) {
		logtest.Flip(t, disk, journalPath, int64(strings.Index(stored, "first")))
	})
	f("truncated", 1, func(t *testing.T, disk *vfs.Mem, stored string) {
		mustWrite(t, disk, journalPath, stored[:strings.Index(stored, "third")])
	})
	f("empty", 0, func(t *testing.T, disk *vfs.Mem, _ string) { mustWrite(t, disk, journalPath, "") })
	f("deleted", 0, func(t *testing.T, disk *vfs.Mem, _ string) { must(t, disk.Remove(journalPath)) })
}

// A broker that ignores the journal has started and stopped after the power loss.
func TestOffsetsOfSetAsideEntriesAreNotAssignedAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys := vfs.NewMem()
		must(t, appendDurably(t, loadJournaled(t, fsys, orders0).Log(orders0), "acknowledged"))
		disk := fsys.CrashClone(nil)
		entries := readText(t, disk, journalPath)
		must(t, disk.Remove(journalPath))
		mustClose(t, mustLoad(t, testConfig(disk, "/a", "/b")))
		mustWrite(t, disk, journalPath, entries)
		m := loadJournaled(t, disk)
		if len(m.SetAsideEntries()) != 1 || !m.Log(orders0).EndUnknown() {
			t.Error("the record is not set aside, or its offset is not reserved")
		}
	})
}

// The background flush of durable logs leaves the disk to the commits, and still ends in time.
func TestFlushOfDurableLogsIsSpread(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys := vfs.NewMem()
		var partitions []topic.Partition
		for i := range int32(100) {
			partitions = append(partitions, topic.Partition{Topic: "orders", Partition: i})
		}
		m := loadJournaled(t, fsys, partitions...)
		for _, p := range partitions {
			must(t, appendDurably(t, m.Log(p), "a"))
		}
		var mu sync.Mutex
		moments := map[time.Time]bool{}
		fsys.SetHook(func(op vfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".log") {
				moments[time.Now()] = true
			}
			return nil
		})
		m.cfg.FlushInterval = time.Second
		began := time.Now()
		rest := newFlusher(m, m.dirs[0]).round(t.Context(), began)
		if len(moments) != len(partitions) || time.Since(began)+rest > time.Second {
			t.Errorf("the round has synced at %d moments, has taken %v and rests for %v", len(moments), time.Since(began), rest)
		}
	})
}
