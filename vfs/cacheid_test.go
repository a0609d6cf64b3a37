package vfs

import (
	"path/filepath"
	"runtime"
	"testing"
)

func cacheIDOf(t *testing.T, fsys FS, path string) string {
	t.Helper()
	lock, err := fsys.Lock(path)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	return lock.(interface{ CacheID() string }).CacheID()
}

func TestCacheIDChangesOnlyWithPowerLoss(t *testing.T) {
	m := NewMem()
	id := cacheIDOf(t, m, "lock")
	m = m.Kill()
	if killed, crashed := cacheIDOf(t, m, "lock"), cacheIDOf(t, m.CrashClone(nil), "lock"); killed != id || crashed == id {
		t.Errorf("the ID %q is %q after a kill, and %q after a power loss", id, killed, crashed)
	}
	if runtime.GOOS == "linux" || runtime.GOOS == "darwin" {
		path := filepath.Join(t.TempDir(), "lock")
		if first, second := cacheIDOf(t, OS, path), cacheIDOf(t, OS, path); first == "" || first != second {
			t.Errorf("the host's ID is %q, and then %q", first, second)
		}
	}
}
