package winfs_test

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/windisk"
	"github.com/gregor-kafka/gregor/vfs"
	"github.com/gregor-kafka/gregor/vfs/vfstest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// setUp returns a disk with the directory /a, and the file /a/f, which is open in the returned file system.
func setUp(t *testing.T) (*windisk.Disk, vfs.FS, vfs.File) {
	disk := windisk.New()
	fsys := disk.Process()
	must(t, fsys.Mkdir("/a", 0o755))
	f, err := fsys.OpenFile("/a/f", os.O_RDWR|os.O_CREATE|os.O_EXCL|os.O_TRUNC, 0o644)
	must(t, err)
	_, err = f.WriteAt([]byte("old"), 0)
	must(t, err)
	return disk, fsys, f
}

func wantOld(t *testing.T, f vfs.File) {
	t.Helper()
	p := make([]byte, 3)
	if _, err := f.ReadAt(p, 0); err != nil || string(p) != "old" {
		t.Errorf("got %q, %v, want old", p, err)
	}
}

func TestConformance(t *testing.T) {
	vfstest.Run(t, func(t *testing.T) (vfs.FS, string) {
		disk := windisk.New()
		must(t, disk.Mkdir("/data", 0o755))
		t.Cleanup(func() {
			if n := disk.OpenFiles(); n != 0 {
				t.Errorf("%d files are still open", n)
			}
		})
		return disk.Process(), "/data"
	})
}

// The tests of this package show something only if the disk rejects these operations.
func TestDiskHasTheRulesOfWindows(t *testing.T) {
	disk, _, _ := setUp(t)
	for _, err := range []error{disk.Rename("/a", "/b"), disk.Remove("/A/F"), vfs.WriteFileAtomic(disk, "/a/f", nil)} {
		if !errors.Is(err, windisk.ErrInUse) {
			t.Errorf("got %v, want a sharing violation", err)
		}
	}
}

func TestRemovedFileLeavesNothing(t *testing.T) {
	disk, fsys, f := setUp(t)
	must(t, fsys.Remove("/a/f"))
	must(t, fsys.Rename("/a", "/b"))
	must(t, fsys.Remove("/b"))
	wantOld(t, f)
	if list, err := fsys.ReadDir("/"); len(list) != 0 || err != nil {
		t.Errorf("before Close: got %v, %v", list, err)
	}
	if list, err := disk.Process().ReadDir("/"); len(list) != 1 || err != nil {
		t.Errorf("another process must see the hidden name: got %v, %v", list, err)
	}
	must(t, f.Close())
	if list, err := disk.ReadDir("/"); len(list) != 0 || err != nil {
		t.Errorf("after Close: got %v, %v", list, err)
	}
	if _, err := f.Size(); !errors.Is(err, fs.ErrClosed) || !errors.Is(f.Close(), fs.ErrClosed) {
		t.Errorf("use after Close: got %v", err)
	}
}

func TestFileOfAnotherProgram(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk, fsys, f := setUp(t)
		scanner, err := disk.OpenFile("/a/f", os.O_RDONLY, 0)
		must(t, err)
		began := time.Now()
		if err := fsys.Rename("/a", "/b"); vfs.FaultOf(err) != vfs.ProcessFault || time.Since(began) > 3*time.Second {
			t.Errorf("got %v after %v, want a process fault within 3s", err, time.Since(began))
		}
		wantOld(t, f)
		time.AfterFunc(time.Second, func() { scanner.Close() })
		must(t, fsys.Rename("/a", "/b"))
		wantOld(t, f)
	})
}

func TestFailedReplacementKeepsTheTarget(t *testing.T) {
	disk, fsys, f := setUp(t)
	disk.Mem.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpRename && strings.HasSuffix(op.Name, ".tmp") {
			return syscall.EIO
		}
		return nil
	})
	if err := vfs.WriteFileAtomic(fsys, "/a/f", []byte("new")); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v, want EIO", err)
	}
	must(t, f.Close())
	if b, err := vfs.ReadFile(fsys, "/a/f", 10); string(b) != "old" {
		t.Errorf("got %q, %v, want old", b, err)
	}
}

func TestFailedReopenIsRetried(t *testing.T) {
	disk, fsys, f := setUp(t)
	disk.Mem.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpOpen {
			return syscall.ENOMEM
		}
		return nil
	})
	must(t, fsys.Rename("/a", "/b"))
	if err := f.Sync(); vfs.FaultOf(err) != vfs.ProcessFault {
		t.Errorf("got %v, want a process fault", err)
	}
	disk.Mem.SetHook(nil)
	wantOld(t, f)
}

func TestReadsDuringRenames(t *testing.T) {
	_, fsys, f := setUp(t)
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for range 2000 {
				wantOld(t, f)
			}
		})
	}
	for range 200 {
		must(t, errors.Join(fsys.Rename("/a", "/b"), fsys.Rename("/b", "/a")))
	}
	readers.Wait()
}
