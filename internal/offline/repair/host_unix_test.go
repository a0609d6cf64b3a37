//go:build unix

package repair

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

func TestRootKeepsTheOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	t.Chdir(t.TempDir())
	standard.write(t, vfs.OS, "data")
	corrupt(t, vfs.OS, 4, 4)
	const user = 1234
	err := filepath.WalkDir("data", func(path string, _ fs.DirEntry, _ error) error { return os.Chown(path, user, user) })
	if err != nil {
		t.Skipf("this system has no other users: %v", err)
	}
	if report := must(execute(vfs.OS, Options{})); len(report.Lost) != 1 {
		t.Fatalf("got %+v, want one loss", report)
	}
	mustDo(t, filepath.Walk("data", func(path string, info fs.FileInfo, err error) error {
		if stat := info.Sys().(*syscall.Stat_t); stat.Uid != user || stat.Gid != user {
			t.Errorf("%s belongs to %d:%d, want %d", path, stat.Uid, stat.Gid, user)
		}
		return err
	}))
}
