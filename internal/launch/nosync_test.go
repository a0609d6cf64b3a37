package launch

import (
	"io/fs"
	"sync/atomic"
	"testing"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestTemporaryDataIsNeverSynced(t *testing.T) {
	for _, skip := range []bool{false, true} {
		disk := &syncCounter{FS: vfs.NewMem()}
		b, err := Start(t.Context(), gregor.Options{FS: disk, DataDir: "/data", Listen: "127.0.0.1:0", Process: &broker.Process{SkipSyncs: skip}})
		if err != nil {
			t.Fatal(err)
		}
		if err := b.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if syncs := disk.syncs.Load(); skip != (syncs == 0) {
			t.Errorf("SkipSyncs %t: %d syncs", skip, syncs)
		}
	}
}

type syncCounter struct {
	vfs.FS
	syncs atomic.Int64
}

func (c *syncCounter) SyncDir(string) error { c.syncs.Add(1); return nil }

func (c *syncCounter) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	return countedFile{f, &c.syncs}, err
}

type countedFile struct {
	vfs.File
	syncs *atomic.Int64
}

func (f countedFile) Sync() error { f.syncs.Add(1); return nil }
