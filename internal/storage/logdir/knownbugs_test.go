package logdir

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// Regression tests for log directory bugs reported against Kafka, named after their JIRA numbers.

// logged captures the manager's log messages.
func logged(c *Config) *bytes.Buffer {
	var text bytes.Buffer
	c.Logger = slog.New(slog.NewTextHandler(&text, nil))
	return &text
}

// Foreign files and directories in a log directory do not prevent loading. They are not modified, and the directories
// are logged.
func TestKAFKA5118(t *testing.T) {
	fsys := vfs.NewMem()
	c := testConfig(fsys, "/a")
	m := mustLoad(t, c)
	mustAppend(t, mustCreate(t, m, orders0), 3)
	mustClose(t, m)
	for _, name := range []string{"lost+found", "foo", "orders", "orders-x"} {
		mustMkdir(t, fsys, "/a/"+name)
	}
	mustWrite(t, fsys, "/a/.DS_Store", "x")
	mustWrite(t, fsys, "/a/orders-7", "a file")

	text := logged(&c)
	m = mustLoad(t, c)
	wantState(t, m, orders0, [3]int64{0, 3, 3})
	wantLogs(t, m, orders0)
	mustClose(t, m)
	for _, name := range []string{"lost+found", "foo", "orders", "orders-x"} {
		if !strings.Contains(text.String(), "dir=/a/"+name+"\n") || !exists(t, fsys, "/a/"+name) {
			t.Errorf("%s is not named, or gone:\n%s", name, text)
		}
	}
	for _, name := range []string{".DS_Store", "orders-7"} {
		if !exists(t, fsys, "/a/"+name) {
			t.Errorf("%s is gone", name)
		}
	}
}

// A directory that is unusable at startup is logged and goes offline. The others still work.
func TestKAFKA13773(t *testing.T) {
	f := func(name string, prepare func(*vfs.Mem)) {
		t.Run(name, func(t *testing.T) {
			fsys := vfs.NewMem()
			c := testConfig(fsys, "/a", "/b")
			m := mustLoad(t, c)
			mustAppend(t, mustCreate(t, m, orders0), 1) // in /a
			mustAppend(t, mustCreate(t, m, orders1), 1) // in /b
			mustClose(t, m)

			prepare(fsys)
			text := logged(&c)
			m = mustLoad(t, c)
			if d := m.Dirs(); !d[0].Online || d[1].Online || d[1].Err == nil {
				t.Errorf("got %+v, want /a online and /b not", d)
			}
			wantLogs(t, m, orders0)
			mustAppend(t, m.Log(orders0), 1)
			if l := mustCreate(t, m, orders2); !strings.HasPrefix(l.Dir(), "/a/") {
				t.Errorf("a new log is in %s", l.Dir())
			}
			if !strings.Contains(text.String(), "level=ERROR") || !strings.Contains(text.String(), "dir=/b") {
				t.Errorf("no error names the directory:\n%s", text)
			}
			mustClose(t, m)
		})
	}
	fail := func(err error, kinds ...vfs.OpKind) func(*vfs.Mem) {
		return func(fsys *vfs.Mem) {
			fsys.SetHook(func(op vfs.Op) error {
				for _, kind := range kinds {
					if op.Kind == kind && (op.Name == "/b" || strings.HasPrefix(op.Name, "/b/")) {
						return err
					}
				}
				return nil
			})
		}
	}
	f("write errors, when logs must be recovered", func(fsys *vfs.Mem) {
		if err := fsys.Remove("/b/" + checkpoint.CleanShutdown); err != nil {
			t.Fatal(err)
		}
		fail(syscall.EIO, vfs.OpCreate, vfs.OpWrite, vfs.OpMkdir)(fsys)
	})
	t.Run("a full directory stays online, but is not marked as clean", func(t *testing.T) {
		fsys := vfs.NewMem()
		c, marker := testConfig(fsys, "/b"), "/b/"+checkpoint.CleanShutdown
		m := mustLoad(t, c)
		mustAppend(t, mustCreate(t, m, orders0), 1)
		mustClose(t, m)
		if err := fsys.Remove(marker); err != nil {
			t.Fatal(err)
		}
		fail(syscall.ENOSPC, vfs.OpCreate, vfs.OpWrite, vfs.OpMkdir)(fsys)
		m = mustLoad(t, c)
		wantState(t, m, orders0, [3]int64{0, 1, 1})
		err := m.Close(t.Context())
		if !vfs.IsFull(err) || exists(t, fsys, marker) {
			t.Errorf("got %v, want a full disk and no clean shutdown marker", err)
		}
	})
	f("unreadable", fail(syscall.EACCES, vfs.OpOpen, vfs.OpCreate, vfs.OpRead, vfs.OpReadDir))
	f("a bad disk", fail(syscall.EIO, vfs.OpRead, vfs.OpReadDir))
	f("read only", fail(syscall.EROFS, vfs.OpCreate, vfs.OpWrite, vfs.OpRemove, vfs.OpRename, vfs.OpMkdir))
}

// A full directory that was shut down cleanly stays online: its logs are readable, and writable once there is space.
func TestKAFKA13773Full(t *testing.T) {
	fsys := vfs.NewMem()
	c := testConfig(fsys, "/a", "/b")
	m := mustLoad(t, c)
	mustAppend(t, mustCreate(t, m, orders0), 1) // in /a
	mustAppend(t, mustCreate(t, m, orders1), 1) // in /b
	mustClose(t, m)
	fsys.SetHook(func(op vfs.Op) error {
		if strings.HasPrefix(op.Name, "/b/") && (op.Kind == vfs.OpCreate || op.Kind == vfs.OpWrite) {
			return syscall.ENOSPC
		}
		return nil
	})
	m = mustLoad(t, c)
	wantLogs(t, m, orders0, orders1)
	mustAppend(t, m.Log(orders0), 1)
	_, err := m.Log(orders1).AppendAsLeader(batch(t, 1), 0, commitlog.AppendOptions{})
	if _, full := errors.AsType[*commitlog.DiskFullError](err); !full {
		t.Errorf("append to the full directory: got %v", err)
	}
	if list := consume(t, m.Log(orders1), 0, commitlog.ReadUncommitted); len(list) != 1 {
		t.Errorf("read %v of the full directory", list)
	}
	fsys.SetHook(nil)
	mustAppend(t, m.Log(orders1), 1)
	mustClose(t, m)
}

// After a crash with pending deletions, long and dotted directory names are parsed correctly and the directories are
// removed.
func TestKAFKA4893(t *testing.T) {
	fsys := vfs.NewMem()
	c := testConfig(fsys, "/a")
	m := mustLoad(t, c)
	long := topic.Partition{Topic: strings.Repeat("x", 249), Partition: 12345}
	dotted := topic.Partition{Topic: "with.dots-1.and-2", Partition: 3}
	for _, p := range []topic.Partition{long, dotted, orders0} {
		l, err := m.Create(p, ordersID, commitlog.DefaultConfig(), uuid.Zero, true)
		if err != nil {
			t.Fatal(err)
		}
		mustAppend(t, l, 1)
		if err := l.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.Delete(long, dotted); err != nil {
		t.Fatal(err)
	}
	crashed := fsys.CrashClone(nil)
	c.FS = crashed
	m = mustOpen(t, c)
	if err := m.Load(context.Background(), LoadOptions{}); err != nil {
		t.Fatal(err)
	}
	wantLogs(t, m, orders0)
	m.deletions.removeDue(m.cfg.Now().Add(m.cfg.FileDeleteDelay))
	for _, name := range names(t, crashed, "/a") {
		if strings.HasSuffix(name, checkpoint.DeleteDirSuffix) || strings.HasPrefix(name, "x") || strings.HasPrefix(name, "with") {
			t.Errorf("%s is left", name)
		}
	}
	mustClose(t, m)
}
