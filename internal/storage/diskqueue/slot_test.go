package diskqueue

import (
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

// The test hangs if a read or write takes a lock that other files share.
func TestReadsAndWritesTakeNoSharedLock(t *testing.T) {
	dir := t.TempDir()
	q := New(vfs.OS, []string{dir}, Resources{CPUs: 2})
	f := create(t, q.FS(), filepath.Join(dir, "file")).(*file)
	defer f.Close()
	defer f.acquire(flush).Release()
	if q.Stats().Lanes[flush].Running != 1 {
		t.Error("an operation in a slot is not counted")
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	f.dir.backlog.mu.Lock()
	defer f.dir.backlog.mu.Unlock()
	p := []byte{1}
	for range 3 {
		_, err := f.WriteAt(p, 0)
		check(t, err)
		_, err = f.ReadAt(p, 0)
		check(t, err)
		q.AcquireRead(f.fd, 0, 1).Release()
	}
	allocs := testing.AllocsPerRun(10, func() { q.AcquireRead(f.fd+1000, 0, 1).Release() })
	if allocs > 0 {
		t.Errorf("looking up a descriptor allocates %v times, want 0", allocs)
	}
}

// BenchmarkPermits takes permits for a different file on each processor.
func BenchmarkPermits(b *testing.B) {
	for name, cpus := range map[string]int{"lanes": 0, "slots": 64} {
		b.Run(name, func(b *testing.B) {
			l := New(vfs.NewMem(), []string{"/a"}, Resources{CPUs: cpus}).lanes[write]
			var files atomic.Uint64
			b.RunParallel(func(pb *testing.PB) {
				key := fileKey(files.Add(1))
				for pb.Next() {
					l.acquire(key).Release()
				}
			})
		})
	}
}
