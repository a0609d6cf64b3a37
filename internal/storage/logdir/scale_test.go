package logdir

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

func ordersPartition(n int) topic.Partition {
	return topic.Partition{Topic: "orders", Partition: int32(n)}
}

// countOps counts the operations that match from now on.
func countOps(fsys *vfs.Mem, match func(vfs.Op) bool) *atomic.Int64 {
	count := new(atomic.Int64)
	fsys.SetHook(func(op vfs.Op) error {
		if match(op) {
			count.Add(1)
		}
		return nil
	})
	return count
}

// A log that is not written between a clean startup and the shutdown opens no file: not for its leader epochs, not for
// retention, and not for the next clean state.
func TestIdleLogOpensNothing(t *testing.T) {
	fsys := vfs.NewMem()
	c := testConfig(fsys, "/a")
	m := mustLoad(t, c)
	l := mustCreate(t, m, orders0)
	mustAppend(t, l, 5)
	l.LatestEpoch()
	mustClose(t, m)
	for range 2 {
		opens := countOps(fsys, func(op vfs.Op) bool {
			return strings.HasPrefix(op.Name, "/a/orders-0") && (op.Kind == vfs.OpOpen || op.Kind == vfs.OpReadDir)
		})
		m = mustLoad(t, c)
		m.retain(time.UnixMilli(recordTime))
		if l := m.Log(orders0); l.LatestEpoch() != 0 || l.Offsets().LogStart != 0 {
			t.Errorf("epoch %d and %+v, want 0 and all records", l.LatestEpoch(), l.Offsets())
		}
		if err := m.Close(context.Background()); err != nil || opens.Load() > 0 {
			t.Errorf("%d files opened, error %v", opens.Load(), err)
		}
	}
	m = mustLoad(t, c)
	m.retain(time.Now().Add(2 * 24 * time.Hour))
	if m.Log(orders0).Offsets().LogStart != 5 {
		t.Errorf("retention did not delete the expired records: %+v", m.Log(orders0).Offsets())
	}
}

// memFileSystem implements fileSystem for the directory /a.
type memFileSystem struct {
	fsys    *vfs.Mem
	foreign string // a partition directory on another file system
	err     error
}

func (f memFileSystem) holds(dir string) bool { return path.Base(dir) != f.foreign }

func (f memFileSystem) sync() error {
	f.fsys.SetHook(nil)
	if f.err != nil {
		return f.err
	}
	dirs, err := f.fsys.ReadDir("/a")
	for _, d := range dirs {
		if dir := "/a/" + d.Name(); d.IsDir() && f.holds(dir) {
			files, listErr := f.fsys.ReadDir(dir)
			for _, file := range files {
				err = errors.Join(err, checkpoint.Sync(f.fsys, dir+"/"+file.Name()))
			}
			err = errors.Join(err, listErr, f.fsys.SyncDir(dir))
		}
	}
	return err
}

func TestShutdownSharesOneSync(t *testing.T) {
	for _, syncErr := range []error{nil, errors.New("write-back failed")} {
		fsys := vfs.NewMem()
		m := mustLoad(t, testConfig(fsys, "/a"))
		m.dirs[0].fileSystem = memFileSystem{fsys, "orders-1", syncErr}
		for n := range sharedSyncLogs {
			l := mustCreate(t, m, ordersPartition(n))
			if n < 2 {
				mustAppend(t, l, 3)
			}
		}
		syncs := countOps(fsys, func(op vfs.Op) bool { return op.Kind == vfs.OpSync && path.Ext(op.Name) == ".log" })
		if err := m.Close(context.Background()); !errors.Is(err, syncErr) || syncs.Load() != 1 {
			t.Fatalf("error %v and %d syncs of segments, want %v and 1 for the log on another file system", err, syncs.Load(), syncErr)
		}
		if syncErr != nil {
			points, _ := checkpoint.ReadOffsets(fsys, "/a/"+checkpoint.RecoveryPoints)
			if _, err := fsys.Stat("/a/" + checkpoint.CleanShutdown); !errors.Is(err, fs.ErrNotExist) || points[ordersPartition(0)] > 0 {
				t.Errorf("after a failed sync: marker %v, recovery point %d", err, points[ordersPartition(0)])
			}
			continue
		}
		m = mustLoad(t, testConfig(fsys.CrashClone(nil), "/a"))
		for n := range 2 {
			if l := m.Log(ordersPartition(n)); !m.dirs[0].startedClean || l.Offsets().End != 3 || l.RecoveryPoint() != 3 || l.Check() != nil {
				t.Errorf("log %d after a power failure: clean %v, %+v, %v", n, m.dirs[0].startedClean, l.Offsets(), l.Check())
			}
		}
	}
}

// Among many logs, consecutive deletions share the rewrites of the checkpoints, and each directory stays until its
// entries are gone.
func TestRemovalsShareCheckpointWrites(t *testing.T) {
	const deleted = 20
	fsys, now := vfs.NewMem(), time.Now()
	c := testConfig(fsys, "/a")
	c.Now, c.FileDeleteDelay = func() time.Time { return now }, time.Millisecond
	m := mustLoad(t, c)
	for n := range sharedDropLogs + deleted {
		mustCreate(t, m, ordersPartition(n))
	}
	m.checkpointAll(highWatermarks)
	writes := countOps(fsys, func(op vfs.Op) bool {
		return op.Kind == vfs.OpRename && path.Base(op.NewName) == checkpoint.HighWatermarks
	})
	check := func(wantWrites int64, wantWaiting int) {
		t.Helper()
		found, err := m.list(m.dirs[0])
		listed, _ := checkpoint.ReadOffsets(fsys, "/a/"+checkpoint.HighWatermarks)
		if err != nil || writes.Load() != wantWrites || len(found.deleted) != wantWaiting || len(listed) != sharedDropLogs+wantWaiting {
			t.Errorf("%d writes, %d -delete directories, %d entries, error %v; want %d writes and %d waiting", writes.Load(), len(found.deleted), len(listed), err, wantWrites, wantWaiting)
		}
	}
	for n := range deleted {
		if err := m.Delete(ordersPartition(n)); err != nil {
			t.Fatal(err)
		}
		now = now.Add(10 * time.Millisecond)
		m.deletions.removeDue(now)
	}
	check(1, deleted-1)
	now = now.Add(sharedDropInterval)
	m.deletions.removeDue(now)
	check(2, 0)
}
