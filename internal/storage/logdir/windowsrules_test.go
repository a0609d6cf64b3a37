package logdir

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/windisk"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestTopicsThatDifferInCase(t *testing.T) {
	f := func(fsys vfs.FS, wantError bool) {
		t.Helper()
		m := mustLoad(t, testConfig(fsys, "/a", "/b"))
		defer mustClose(t, m)
		mustAppend(t, mustCreate(t, m, orders0), 1)
		upper := topic.Partition{Topic: strings.ToUpper(orders0.Topic)}
		_, err := m.Create(upper, uuid.UUID{9}, commitlog.DefaultConfig(), uuid.Zero, true)
		if (err != nil) != wantError || m.IgnoresCase() != wantError || wantError && !strings.Contains(err.Error(), "ignores case, and topic orders") {
			t.Errorf("got %v, IgnoresCase %v", err, m.IgnoresCase())
		}
		if err := m.Delete(orders0); err != nil || !m.Dirs()[0].Online || !m.Dirs()[1].Online {
			t.Fatalf("got %v, directories %+v", err, m.Dirs())
		}
		if _, err := m.Create(upper, uuid.UUID{9}, commitlog.DefaultConfig(), uuid.Zero, true); err != nil {
			t.Errorf("after the deletion: %v", err)
		}
	}
	f(vfs.NewMem(), false)
	f(windisk.New().Process(), true)
}

// A file that another program keeps open delays the deletion of its partition, and fails nothing else.
func TestDeletionWaitsForAnotherProgram(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := windisk.New()
		m := mustLoad(t, testConfig(disk.Process(), "/a"))
		m.Start(t.Context())
		mustAppend(t, mustCreate(t, m, orders0), 3)
		// The fault skips the retries of package winfs, because virtual time stands still while a periodic task waits
		// for the mutex of the log that retries.
		disk.Mem.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpRename && op.Name == "/a/orders-0" {
				return syscall.EAGAIN
			}
			return nil
		})
		if err := m.Delete(orders0); vfs.FaultOf(err) != vfs.ProcessFault {
			t.Errorf("Delete: got %v, want a process fault", err)
		}
		time.Sleep(deleteRetryInterval + 3*time.Second) // the first retry has failed, and the second has not begun
		if _, err := m.Create(orders0, uuid.UUID{9}, commitlog.DefaultConfig(), uuid.Zero, true); vfs.FaultOf(err) != vfs.ProcessFault {
			t.Errorf("Create: got %v, want a process fault, after which the caller retries", err)
		}
		disk.Mem.SetHook(nil)
		time.Sleep(10 * time.Minute)
		if l := mustCreate(t, m, orders0); l.Offsets().End != 0 || !m.Dirs()[0].Online {
			t.Errorf("the new log ends at %d, directories %+v", l.Offsets().End, m.Dirs())
		}
		mustClose(t, m)
		if list := strings.Join(names(t, disk, "/a"), " "); strings.Contains(list, "-delete") || disk.OpenFiles() != 0 {
			t.Errorf("%d open files, and the directory has %s", disk.OpenFiles(), list)
		}
	})
}
