package logdir

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// Retention can reach a log whose files are being removed.
func TestRetentionOfDeletedLogIsSilent(t *testing.T) {
	var logged strings.Builder
	mem, cfg := vfs.NewMem(), DefaultConfig()
	cfg.FS, cfg.Dirs = mem, []string{"/a"}
	cfg.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelError}))
	m, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := m.Load(t.Context(), LoadOptions{}); err != nil {
		t.Fatal(err)
	}
	l := fillLog(t, m, "t", 1)
	if err := m.Delete(l.Partition()); err != nil {
		t.Fatal(err)
	}
	m.deletions.removeDue(time.Now().Add(time.Hour))
	m.retainLog(l, time.Now())
	if err := m.Close(t.Context()); err != nil || logged.Len() > 0 {
		t.Errorf("got %v, and logged %q", err, &logged)
	}
}
