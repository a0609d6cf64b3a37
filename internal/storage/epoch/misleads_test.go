package epoch

import (
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

func TestMisleads(t *testing.T) {
	fsys := vfs.NewMem()
	c := New(fsys, "/")
	want := func(when string, misleads bool) {
		t.Helper()
		if c.Misleads() != misleads {
			t.Errorf("%s: got %t", when, !misleads)
		}
	}
	sync := func(during func() error) {
		fsys.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpSyncDir {
				return during()
			}
			return nil
		})
		_ = c.Sync()
	}
	sync(func() error { return nil })
	c.Assign(0, 0)
	want("with an empty file", false)
	sync(func() error {
		want("during the first write", false)
		c.Assign(1, 5)
		want("with an epoch that this write lacks", true)
		return syscall.EMFILE
	})
	want("after a failed write", true)
	sync(func() error {
		want("during a later write", true)
		return nil
	})
	want("after it", false)
}
