package check

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
	"github.com/gregor-kafka/gregor/vfs"
)

// An unreadable directory fails a check only if a broker would load it.
func TestCheckSkipsUnreadableForeignDirectories(t *testing.T) {
	f := func(dir string, want error) {
		t.Helper()
		x := newFixture(t)
		offlinetest.MustWrite(t, x.Mem, dir+"/x", nil)
		x.Mem.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpReadDir && op.Name == dir {
				return fs.ErrPermission
			}
			return nil
		})
		r, err := Dirs(t.Context(), []string{"/data"}, Options{FS: x.Mem})
		if !errors.Is(err, want) || err == nil && (r.Partitions == 0 || r.Damaged() > 0) {
			t.Errorf("%s: got %v, %+v, want %v", dir, err, r, want)
		}
	}
	f("/data/lost+found", nil)
	f("/data/backup", nil)
	f("/data/backup/private", nil)
	f("/data/other-3", fs.ErrPermission)
}
