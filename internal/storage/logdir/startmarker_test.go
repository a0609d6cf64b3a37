package logdir

import (
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// The leader epochs cannot be written, so after a crash they still start at the deleted segments.
func TestRetentionOnFullDiskIsNoLoss(t *testing.T) {
	fsys := vfs.NewMem()
	m := openMoves(t, fsys)
	log, err := m.Create(orders0, ordersID, moveConfig(), uuid.Zero, true)
	must(t, err)
	for range 50 {
		mustAppend(t, log, 2)
	}
	log.IncrementHighWatermark(log.Offsets().End)
	mustClose(t, m)
	m = openMoves(t, fsys)
	log = m.Log(orders0)
	c := log.Config()
	c.RetentionMs, c.RetentionBytes = -1, log.Size()/2
	log.SetConfig(c)
	if !exists(t, fsys, "/a/gregor-clean-state") {
		t.Fatal("the start marker is missing")
	}
	fsys.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite {
			return syscall.ENOSPC
		}
		return nil
	})
	m.retain(time.Now())
	fsys.SetHook(nil)
	must(t, fsys.SyncDir(log.Dir()))
	crashed := fsys.CrashClone(nil)
	if log.Segments()[0].BaseOffset == 0 {
		t.Fatal("retention has deleted nothing")
	}
	if exists(t, crashed, "/a/gregor-clean-state") {
		t.Error("retention has left the start marker")
	}
	if lost := openMoves(t, crashed).Log(orders0).Quarantine(); len(lost) > 0 {
		t.Errorf("expired segments count as lost: %+v", lost)
	}
}
