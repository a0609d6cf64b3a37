package logdir

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/vfs"
)

func truncatingAside(offset int64, fully bool) func(*Manager) error {
	return func(m *Manager) error {
		return m.Truncate(orders0, discard.Truncation{Offset: offset, Fully: fully, Reason: discard.Diverged})
	}
}

// withThreeSegments adds the offsets 20 to 30 to the second segment of withLogs, and a segment up to 40.
func withThreeSegments(t *testing.T) (*Manager, *vfs.Mem) {
	m, fsys := withLogs(t, 1)
	mustAppend(t, m.Log(orders0), 10)
	must(t, m.Log(orders0).Roll())
	mustAppend(t, m.Log(orders0), 10)
	must(t, m.Log(orders0).Flush())
	return m, fsys
}

// wantAllOffsets checks that each offset of withThreeSegments is in the log, or is set aside and reported.
func wantAllOffsets(t *testing.T, m *Manager) {
	t.Helper()
	aside := map[int64]bool{}
	for _, e := range m.SetAsideEntries() {
		for b, err := range e.Batches() {
			must(t, err)
			for offset := b.BaseOffset(); offset < b.NextOffset(); offset++ {
				aside[offset] = e.Unserved()
			}
		}
	}
	l := m.Log(orders0)
	if l != nil && len(l.Quarantine()) > 0 {
		t.Errorf("the log has lost %v", l.Quarantine())
	}
	for offset := int64(3); offset < 40; offset++ {
		if !aside[offset] && (l == nil || offset >= l.Offsets().End) {
			t.Fatalf("offset %d is neither in the log nor set aside", offset)
		}
	}
}

func TestCrashWhileSettingAside(t *testing.T) {
	for name, step := range map[string]func(*Manager) error{
		"inside a segment": truncatingAside(20, false), "segment boundary": truncatingAside(10, false), "last segment": truncatingAside(30, false),
		"all records": truncatingAside(0, true),
		"replica":     func(m *Manager) error { return m.SetAside(orders0, discard.Reassigned, "") },
	} {
		t.Run(name, func(t *testing.T) {
			m, fsys := withThreeSegments(t)
			crashes := make(chan *vfs.Mem, 2000)
			var seed atomic.Uint64
			fsys.SetHook(func(op vfs.Op) error {
				for i := 0; i < 3 && op.Kind.Changes(); i++ {
					crashes <- fsys.CrashClone(rand.New(rand.NewPCG(seed.Add(1), 0)))
				}
				return nil
			})
			must(t, step(m))
			m.deletions.removeDue(time.Now().Add(time.Hour))
			fsys.SetHook(nil)
			if l := m.Log(orders0); l != nil && l.Offsets().End == 40 {
				t.Error("the log is unchanged")
			}
			wantAllOffsets(t, m)
			mustClose(t, m)
			for len(crashes) > 0 {
				m := mustLoad(t, testConfig(<-crashes, "/a"))
				wantAllOffsets(t, m)
				mustClose(t, m)
			}
		})
	}
}

func TestFullDiskPreventsTruncationOfCommittedRecords(t *testing.T) {
	m, fsys := withThreeSegments(t)
	before := *m.Log(orders0).Offsets()
	fsys.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, ".log.tmp") {
			return syscall.ENOSPC
		}
		return nil
	})
	if err := truncatingAside(20, false)(m); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("got %v, want ENOSPC", err)
	}
	m.ScanSetAside()
	if o := m.Log(orders0).Offsets(); o.End != before.End || o.HighWatermark != before.HighWatermark || len(m.SetAsideEntries()) > 0 {
		t.Errorf("the failed attempt left %+v and %d directories", o, len(m.SetAsideEntries()))
	}
	fsys.SetHook(nil)
	must(t, truncatingAside(20, false)(m))
	wantAllOffsets(t, m)
	mustClose(t, m)
}

// A tail that is set aside does not explain why the replica's directory is missing, so its offsets are not reused.
func TestTailSetAsideDoesNotHideMissingReplica(t *testing.T) {
	m, fsys := withLogs(t, 1)
	must(t, truncatingAside(10, false)(m))
	mustClose(t, m)
	must(t, vfs.RemoveAll(fsys, "/a/orders-0"))
	m = mustLoad(t, testConfig(fsys, "/a"))
	if end := mustCreate(t, m, orders0).Offsets().End; end != 10 {
		t.Errorf("the log is recreated at %d, want 10", end)
	}
	mustClose(t, m)
}

func TestOnlyWhatIsSetAsideCanBeRemoved(t *testing.T) {
	m, fsys := withLogs(t, 1)
	must(t, truncatingAside(10, false)(m))
	path := m.SetAsideEntries()[0].Path
	for _, other := range []string{"", "/a", "/a/orders-0", path + "/../orders-0"} {
		if err := m.RemoveSetAside(other, discard.Requested); !errors.Is(err, ErrNotSetAside) {
			t.Errorf("%q: got %v, want ErrNotSetAside", other, err)
		}
	}
	if err := RemoveStray(fsys, path); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("without the running broker: got %v, want ErrLocked", err)
	}
	must(t, m.RemoveSetAside(path, discard.Requested))
	if exists(t, fsys, path) || len(m.SetAsideEntries()) > 0 {
		t.Error("the directory is not removed")
	}
	mustClose(t, m)
}
