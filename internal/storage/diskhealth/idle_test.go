package diskhealth

import (
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

func TestIdleEndsWithEachOperation(t *testing.T) {
	fsys := vfs.NewMem()
	m := New(fsys, []string{"/a"}, time.Second)
	f := func(operation func() error, result error) {
		t.Helper()
		if !m.Idle() || len(m.Used()) > 0 {
			t.Error("the monitor is not idle before the operation")
		}
		fsys.SetHook(func(op vfs.Op) error {
			if len(m.Used()) == 0 || m.Idle() {
				t.Errorf("the monitor is idle during %v", op)
			}
			return result
		})
		err := operation()
		if m.Idle() != (result == nil) {
			t.Errorf("got idle=%v after the result %v", m.Idle(), err)
		}
	}
	f(func() error { return m.FS().Mkdir("/a", 0o755) }, nil)
	f(func() error { return m.FS().SyncDir("/a") }, nil)
	f(func() error { return m.FS().Mkdir("/a/b", 0o755) }, syscall.ENOSPC)
}
