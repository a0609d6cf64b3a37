package logdir

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/vfs"
)

func TestSyncfsReportsErrors(t *testing.T) {
	f := func(release string, kind uint32, want bool) {
		t.Helper()
		if got := syncfsReportsErrors(release, kind); got != want {
			t.Errorf("Linux %q, file system %#x: got %v", release, kind, got)
		}
	}
	f("6.1.0-18-amd64", unix.EXT4_SUPER_MAGIC, true)
	f("5.18.0", unix.XFS_SUPER_MAGIC, true)
	f("5.14.0-427.el9.x86_64", unix.XFS_SUPER_MAGIC, false)
	f("4.19.0", unix.EXT4_SUPER_MAGIC, false)
	f("unknown", unix.EXT4_SUPER_MAGIC, false)
	f("6.1.0", unix.OVERLAYFS_SUPER_MAGIC, false)
	f("6.1.0", unix.FUSE_SUPER_MAGIC, false)
	f("6.1.0", unix.NFS_SUPER_MAGIC, false)
}

func TestHostFileSystem(t *testing.T) {
	dir := t.TempDir()
	locked := func(fsys vfs.FS) fileSystem {
		mustMkdir(t, fsys, dir)
		lock, err := fsys.Lock(filepath.Join(dir, ".lock"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { lock.Close() })
		return fileSystemOf(lock, dir)
	}
	if locked(vfs.NewMem()) != nil {
		t.Error("an in-memory file system is synced as the host's")
	}
	h, link := locked(vfs.OS), filepath.Join(dir, "link")
	if h == nil {
		t.Skip("syncfs is not used with this kernel or file system")
	}
	if err := os.Symlink("/proc", link); err != nil {
		t.Fatal(err)
	}
	if !h.holds(dir) || h.holds(link) {
		t.Errorf("holds its directory: %v; holds a link to another file system: %v", h.holds(dir), h.holds(link))
	}
}
