package disks

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/diskhealth"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A full disk blocks its own replicas. The broker as a whole is unwritable only when no log directory is left.
func TestDiskCondition(t *testing.T) {
	w := &Watch{monitor: diskhealth.New(vfs.NewMem(), []string{"/a", "/b", "/meta"}, 0), logger: slog.New(slog.DiscardHandler)}
	w.current.Store(&diskCondition{})
	dirs := []logdir.Status{{Path: "/a", ID: uuid.UUID{1}, HoldsLogs: true}, {Path: "/b", ID: uuid.UUID{2}, HoldsLogs: true}, {Path: "/meta", ID: uuid.UUID{3}}}
	want := func(blocksA, blocksB, unwritable bool) {
		t.Helper()
		w.check(dirs, false, nil)
		if c := w.current.Load(); c.blocks(dirs[0].ID) != blocksA || c.blocks(dirs[1].ID) != blocksB || c.unwritable != unwritable {
			t.Errorf("%+v gives %+v", dirs, c)
		}
	}
	want(false, false, false)
	dirs[2].Full = true
	want(false, false, false)
	dirs[0].Full = true
	want(true, false, false)
	dirs[1].Err = errors.New("failed")
	want(true, true, true)
	dirs[1].Err, dirs[1].Full = nil, true
	want(true, true, true)
	dirs[0].Full = false
	want(false, true, false)
}
