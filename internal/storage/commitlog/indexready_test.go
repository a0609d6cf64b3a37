package commitlog

import (
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// TryRead never rebuilds the indexes of a large segment. PrepareRead does, and other segments are served meanwhile.
func TestTryReadLeavesIndexRebuildToPrepareRead(t *testing.T) {
	f := func(batches int64, missing bool) {
		m := vfs.NewMem()
		o := testOptions(m)
		o.Disk = &Disk{Caches: segment.NewCaches()}
		segment.NewRebuildQueue(o.Disk.Caches.Indexes)
		l := openLog(t, o)
		for range batches {
			mustAppend(t, l, spec{size: 10_000}.build(t))
		}
		must(t, l.Roll())
		mustAppend(t, l, spec{}.build(t))
		must(t, l.Close())
		o.Clean, o.RecoveryPoint, o.HighWatermark = true, batches+1, batches+1
		l = openLog(t, o)
		l.SetHighWatermark(batches + 1)
		l.background.Wait()
		o.Disk.Caches.CloseIdle()
		o.Disk.Caches.CloseIdle() // the second call drops what Open has used

		path := filepath.Join(o.Dir, segment.Name(0, segment.IndexFile, ""))
		index, err := vfs.ReadFile(m, path, 1<<20)
		must(t, err)
		for i := 7; i < len(index); i += 8 {
			index[i] ^= 1 // every position is wrong
		}
		must(t, putFile(m, path, index))
		if missing {
			must(t, m.Remove(path))
		}
		var read atomic.Int64
		m.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".log") {
				read.Add(op.Size)
			}
			return nil
		})
		try := func(offset int64, want error) {
			t.Helper()
			read.Store(0)
			r, err := l.TryRead(offset, 1, ReadUncommitted, segment.WholeFirst)
			r.Slice.Release()
			if !errors.Is(err, want) || err == nil && r.Slice.First().BaseOffset != offset || read.Load() > 256<<10 {
				t.Errorf("%d batches, offset %d: got %+v, %v after reading %d bytes, want %v", batches, offset, r.Slice.First(), err, read.Load(), want)
			}
		}
		try(batches/2, ErrNotReady)
		try(batches, nil)
		if missing {
			ready, err := l.PrepareRead(batches/2, 1, ReadUncommitted, segment.WholeFirst, func(int) error { return ErrClosed })
			if ready || !errors.Is(err, ErrClosed) {
				t.Errorf("stopped rebuild: got %v, %v", ready, err)
			}
		}
		_, err = l.PrepareRead(batches/2, 1, ReadUncommitted, segment.WholeFirst, func(int) error { return nil })
		must(t, err)
		try(batches/2, nil)
	}
	for _, batches := range []int64{200, 800} {
		f(batches, true)
		f(batches, false)
	}
}
