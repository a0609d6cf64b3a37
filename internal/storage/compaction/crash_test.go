package compaction

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// crashHistory returns a log of several small segments that a cleaning merges into two groups.
func crashHistory(t *testing.T, lazy bool) *testLog {
	g := newTestLog(t, func(c *commitlog.Config) { c.SegmentBytes, c.IndexIntervalBytes = 600, 100 })
	g.lazy = lazy
	g.put(kind{producer: 1}, "a=1", "b=1")
	for range 3 {
		g.put(kind{producer: 2, txn: true}, "a=x", "q=x")
		g.end(2, 0, record.ControlAbort)
		g.put(kind{}, "a=2", "b=2", "c=2", "d=2")
		g.roll()
		g.put(kind{}, "a", "e=3")
		g.put(kind{producer: 1, codec: record.Snappy}, "f=1", "g=1")
		g.roll()
	}
	g.put(kind{}, "z=1")
	return g
}

// TestCleanCrash simulates a power failure before every file operation of a cleaning, with different subsets of the
// unsynced data surviving. The last record of each key must always survive. If the log was not flushed beforehand, this
// must hold from the first write to a .cleaned file.
func TestCleanCrash(t *testing.T) {
	for _, flushed := range []bool{true, false} {
		for seed := range uint64(5) {
			g := crashHistory(t, !flushed)
			if flushed {
				must(t, g.log.Flush())
			}
			c := crashCheck{testLog: g, limit: g.plan().FirstUncleanable, sure: flushed}
			c.appended = consume(t, g.log, 0, commitlog.ReadCommitted)
			ops := 0
			g.fs.SetHook(func(op vfs.Op) error {
				if op.Kind.Changes() {
					ops++
					c.sure = c.sure || strings.HasSuffix(op.Name, segment.CleanedSuffix)
					c.recoveryPoint = 0
					if ops%2 == 0 { // alternate between the oldest and the newest possible checkpoint
						c.recoveryPoint = g.log.RecoveryPoint()
					}
					if err := c.check(g.fs.CrashClone(rand.New(rand.NewPCG(seed, uint64(ops))))); err != nil {
						t.Errorf("flushed %v, seed %d, crash before %v: %v", flushed, seed, op, err)
						return err
					}
				}
				return nil
			})
			g.clean()
			g.fs.SetHook(nil)
			must(t, c.check(g.fs.CrashClone(nil)))
			if ops < 20 {
				t.Errorf("%d operations", ops)
			}
		}
	}
}

// A crashCheck holds the records that must survive a crash.
type crashCheck struct {
	*testLog
	appended []seen // records that were appended and not aborted
	limit    int64  // only offsets below this one are checked
	sure     bool

	recoveryPoint int64
}

func (c *crashCheck) check(left *vfs.Mem) error {
	l, err := commitlog.Open(commitlog.Options{FS: left, Dir: c.dir, Partition: c.log.Partition(), Config: c.config, Now: c.options.Now, RecoveryPoint: c.recoveryPoint})
	if err != nil {
		return err
	}
	defer l.Close()
	l.SetHighWatermark(l.Offsets().End)
	if err := l.Check(); err != nil || !c.sure {
		return err
	}
	want, got := map[string]seen{}, map[string]seen{}
	for _, s := range c.appended {
		if s.offset < c.limit {
			want[s.key] = s
		}
	}
	for _, s := range consume(c.t, l, 0, commitlog.ReadCommitted) {
		if s.offset < c.limit {
			got[s.key] = s
		}
	}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(seen{})); diff != "" {
		return fmt.Errorf("last records -want +got\n%s", diff)
	}
	entries, err := left.ReadDir(c.dir)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), segment.CleanedSuffix) || strings.HasSuffix(e.Name(), segment.SwapSuffix) {
			return fmt.Errorf("temporary file %s was not removed", e.Name())
		}
	}
	return err
}

// A cleaning that hits a full disk leaves the log and its directory unchanged. The next cleaning succeeds once there is
// space.
func TestCleanDiskFull(t *testing.T) {
	full := func(op vfs.Op) bool { return op.Kind == vfs.OpWrite || op.Kind == vfs.OpCreate }
	for at := 0; ; at++ {
		g := crashHistory(t, false)
		must(t, g.log.Flush())
		before, files := g.records(), g.files()
		n := at
		g.fs.SetHook(func(op vfs.Op) error {
			if full(op) && strings.Contains(op.Name, segment.CleanedSuffix) {
				n--
				if n < 0 {
					return &vfs.ShortWrite{N: int(op.Size) / 2, Err: syscall.ENOSPC}
				}
			}
			return nil
		})
		_, err := g.tryClean(t.Context())
		g.fs.SetHook(nil)
		if err == nil {
			if at < 10 {
				t.Errorf("only %d operations need disk space", at)
			}
			return
		}
		if _, ok := errors.AsType[*commitlog.DiskFullError](err); !ok {
			t.Fatalf("got %v, want a DiskFullError", err)
		}
		if g.log.Failed() != nil {
			t.Fatal("a full disk failed the log")
		}
		if got := g.files(); got != files && g.records() == before {
			t.Errorf("full at %d: files\n%s\nwant\n%s", at, got, files)
		}
		g.put(kind{}, "y=1")
		g.clean()
		if got := g.records(); !strings.Contains(got, "a ") || strings.Contains(got, "a=2") || !strings.Contains(got, "y=1") {
			t.Errorf("full at %d, then with free space: %s", at, got)
		}
	}
}

// files lists the log's directory, without .deleted files.
func (g *testLog) files() string {
	entries, err := g.fs.ReadDir(g.dir)
	must(g.t, err)
	var list []string
	for _, e := range entries {
		if filepath.Ext(e.Name()) != segment.DeletedSuffix {
			list = append(list, e.Name())
		}
	}
	return strings.Join(list, "\n")
}
