package objectstore_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestFolder(t *testing.T) {
	for name, fsys := range map[string]vfs.FS{"host": vfs.OS, "memory": vfs.NewMem()} {
		t.Run(name, func(t *testing.T) {
			root := filepath.Join(t.TempDir(), "tier")
			f := objectstore.NewFolder(fsys, root)
			storetest.TestContract(t, f)
			if left, err := fsys.ReadDir(root); err != nil || len(left) != 1 {
				t.Errorf("got %v, %v, want only the directory of uploads", left, err)
			}
			for _, key := range []string{"/a", "a/", "a//b", `..\a`, "a%+/b", ".gregor-uploads/a"} {
				if err := storetest.Write(t.Context(), f, key, "x"); !errors.Is(err, objectstore.ErrInvalidKey) {
					t.Errorf("key %q: got %v, want ErrInvalidKey", key, err)
				}
			}
			if err := f.List(t.Context(), "../", nil); !errors.Is(err, objectstore.ErrInvalidKey) {
				t.Errorf("got %v, want ErrInvalidKey", err)
			}
		})
	}
}

// A power failure during a Put leaves the old or the new object, and one after it the new object. AbortUploads removes
// what the crash has left.
func TestFolderPutIsAtomicAndDurable(t *testing.T) {
	fsys, rng, aborted := vfs.NewMem(), rand.New(rand.NewPCG(1, 2)), 0
	f := objectstore.NewFolder(fsys, "/a/tier")
	afterCrash := func(rng *rand.Rand) string {
		crashed := objectstore.NewFolder(fsys.CrashClone(rng), "/a/tier")
		if n, err := objectstore.AbortUploads(t.Context(), crashed, "", time.Now().Add(-time.Hour)); n != 0 || err != nil {
			t.Errorf("aborted %d recent uploads: %v", n, err)
		}
		n, err := objectstore.AbortUploads(t.Context(), crashed, "", time.Now().Add(time.Hour))
		must(t, err)
		aborted += n
		text := "missing"
		must(t, crashed.List(t.Context(), "", func(o objectstore.Object) (err error) {
			text, err = storetest.Read(t.Context(), crashed, o.Key, 0, -1)
			return err
		}))
		return text
	}
	old := "missing"
	for _, text := range []string{"first", "second"} {
		fsys.SetHook(func(op vfs.Op) error {
			for range 10 {
				if got := afterCrash(rng); got != old && got != text {
					t.Errorf("crash before %v: got %q", op, got)
				}
			}
			return nil
		})
		must(t, storetest.Write(t.Context(), f, "b/c/d", text))
		if old = afterCrash(nil); old != text {
			t.Errorf("got %q, want %q", old, text)
		}
	}
	fsys.SetHook(nil)
	must(t, f.Delete(t.Context(), "b/c/d"))
	if got := afterCrash(nil); got != "missing" || aborted == 0 {
		t.Errorf("got %q after the deletion, and %d aborted uploads", got, aborted)
	}
}

// Delete removes empty directories, which must not fail a Put into them.
func TestFolderPutDuringDelete(t *testing.T) {
	fsys := vfs.NewMem()
	var writers sync.WaitGroup
	for i := range 4 {
		writers.Go(func() {
			f, key := objectstore.NewFolder(fsys, "/tier"), "a/b/"+strconv.Itoa(i)
			for range 100 {
				if err := errors.Join(storetest.Write(t.Context(), f, key, "x"), f.Delete(t.Context(), key)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
}

func TestFolderKeepsLinkedDirectory(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("symbolic links need a privilege")
	}
	root := t.TempDir()
	must(t, os.Symlink(t.TempDir(), filepath.Join(root, "link")))
	f := objectstore.NewFolder(vfs.OS, root)
	must(t, storetest.Write(t.Context(), f, "link/a", "x"))
	must(t, storetest.Write(t.Context(), f, "link/b", "y"))
	must(t, f.Delete(t.Context(), "link/a"))
	if got, err := storetest.Read(t.Context(), f, "link/b", 0, -1); got != "y" {
		t.Errorf("got %q, %v", got, err)
	}
}
