package diskqueue

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/pagecache"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// A fixture has a file system on which, after hang, operations on paths that contain "cold" block. A test fails with a
// deadlock if one of its own operations has to wait.
type fixture struct {
	*Queue
	t       *testing.T
	mem     *vfs.Mem
	blocked atomic.Int32
	release chan struct{}
}

func newFixture(t *testing.T, dirs ...string) *fixture {
	x := &fixture{t: t, mem: vfs.NewMem(), release: make(chan struct{})}
	x.Queue = New(x.mem, dirs, Resources{CPUs: 2})
	x.resident = func(f pagecache.File, _, _ int64) bool { return strings.Contains(f.(*file).Name(), "cached") }
	t.Cleanup(func() {
		close(x.release)
		synctest.Wait()
		for _, l := range x.Stats().Lanes {
			if l.Running+l.Waiting > 0 {
				t.Errorf("operations are left: %+v", l)
			}
		}
	})
	return x
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func create(t testing.TB, fsys vfs.FS, path string) vfs.File {
	t.Helper()
	check(t, vfs.MkdirAll(fsys, filepath.Dir(path), 0o755))
	f, err := fsys.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	check(t, err)
	_, err = f.WriteAt([]byte{1}, 0)
	check(t, err)
	return f
}

// hang starts 1,200 calls, spread over files in /a.
func (x *fixture) hang(files int, call func(vfs.File)) {
	var list []vfs.File
	for i := range files {
		list = append(list, create(x.t, x.FS(), fmt.Sprint("/a/cold", i)))
	}
	time.Sleep(2 * tailPeriod)
	x.mem.SetHook(func(op vfs.Op) error {
		if strings.Contains(op.Name, "cold") {
			x.blocked.Add(1)
			<-x.release
		}
		return nil
	})
	for i := range 1200 {
		call(list[i%files])
	}
	synctest.Wait()
	n := x.blocked.Load()
	if n == 0 || n > threadsDefault {
		x.t.Errorf("%d calls are blocked, want 1 to %d", n, threadsDefault)
	}
}

func startRead(f vfs.File) { go f.ReadAt(make([]byte, 1), 0) }

func (x *fixture) startAll(f vfs.File) {
	startRead(f)
	go f.WriteAt([]byte{1}, 0)
	go f.Sync()
	go f.Truncate(1)
	go x.FS().OpenFile(f.Name(), os.O_RDONLY, 0)
}

// use creates a file, and reads it after some time.
func (x *fixture) use(path string, after time.Duration) {
	f := create(x.t, x.FS(), path)
	check(x.t, f.Sync())
	time.Sleep(after)
	_, err := f.ReadAt(make([]byte, 1), 0)
	check(x.t, err)
	check(x.t, f.Close())
}

func TestHangingFile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, "/a")
		x.hang(1, x.startAll)
		x.use("/a/other", time.Hour)
	})
}

func TestHangingDirectory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, "/a", "/ab")
		check(t, vfs.MkdirAll(x.mem, "/a/__cluster_metadata-0", 0o755))
		x.hang(200, x.startAll)
		x.use("/ab/other", time.Hour)
		x.use("/a/__cluster_metadata-0/log", time.Hour)
	})
}

func TestColdReaders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, "/a")
		x.hang(200, startRead)
		x.use("/a/tail", time.Second)
		x.use("/a/cached", time.Hour)

		// Another read from the disk waits for one turn of each file, not for all readers.
		var done atomic.Bool
		go func() {
			x.use("/a/old", time.Hour)
			done.Store(true)
		}()
		time.Sleep(2 * time.Hour)
		turns := -len(x.slots) // a read in a slot has no turn in the lane
		for ; !done.Load(); synctest.Wait() {
			x.release <- struct{}{}
			turns++
		}
		if turns <= 0 || turns > 201 {
			t.Errorf("the read waited for %d others, want 1 to 201", turns)
		}
	})
}

func TestLimits(t *testing.T) {
	f := func(r Resources, dirs, want int) {
		t.Helper()
		l := limitsFor(r, dirs)
		got := l.slots + l.shared + l.reserved*dirs*int(kinds)
		if got != want {
			t.Errorf("%+v, %d directories: got %d threads (%+v), want %d", r, dirs, got, l, want)
		}
	}
	f(Resources{CPUs: 2}, 1, 80)
	f(Resources{CPUs: 2, Threads: 1024, Heap: 200 << 20}, 3, 80)
	f(Resources{CPUs: 64}, 1, 256)
	f(Resources{CPUs: 2}, 12, 288)
	f(Resources{CPUs: 2, Threads: 64}, 1, 31)
	f(Resources{CPUs: 2, Heap: 50 << 20}, 1, 50)
	f(Resources{CPUs: 64, Threads: 32}, 1, 8)
}

// hostFile returns a queue and a file that has a descriptor.
func hostFile(t *testing.T) (*Queue, *file) {
	dir := t.TempDir()
	q := New(vfs.OS, []string{dir}, Resources{})
	f := create(t, q.FS(), filepath.Join(dir, "file")).(*file)
	if !f.hasFd {
		check(t, f.Close())
		t.Skip("files have no descriptors")
	}
	return q, f
}

func TestAcquireRead(t *testing.T) {
	q, f := hostFile(t)
	p := q.AcquireRead(f.fd, 0, 1)
	if q.Stats().Lanes[coldRead].Running != 1 {
		t.Error("a read from the descriptor is not counted")
	}
	p.Release()
	check(t, f.Close())
	if q.AcquireRead(f.fd, 0, 1) != (Permit{}) {
		t.Error("the closed descriptor is still known")
	}
}

// Neither writes nor Close wait for a write-back.
func TestWriteBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q, f := hostFile(t)
		steps := make(chan int64)
		q.writeBack = func(_ pagecache.File, position, _ int64) { steps <- position / writeBackStep }
		for step := range int64(5) {
			_, err := f.WriteAt([]byte{1, 2}, (step+1)*writeBackStep-1)
			check(t, err)
		}
		got := []int64{<-steps, <-steps}
		synctest.Wait()
		check(t, f.Close())
		_, err := f.File.Size() // the third step still uses the descriptor
		check(t, err)
		got = append(got, <-steps)
		q.Wait()
		_, err = f.File.Size()
		if !slices.Equal(got, []int64{0, 1, 2}) || err == nil {
			t.Errorf("got steps %v and error %v, want the first three steps and a closed file", got, err)
		}
	})
}

// BenchmarkWarm shows what the queue adds to a small write and a read from the page cache.
func BenchmarkWarm(b *testing.B) {
	dir := b.TempDir()
	for name, fsys := range map[string]vfs.FS{"plain": vfs.OS, "queued": New(vfs.OS, []string{dir}, Resources{}).FS()} {
		b.Run(name, func(b *testing.B) {
			f := create(b, fsys, filepath.Join(dir, name))
			defer f.Close()
			for p := make([]byte, 100); b.Loop(); {
				_, writeErr := f.WriteAt(p, 0)
				_, readErr := f.ReadAt(p, 0)
				if writeErr != nil || readErr != nil {
					b.Fatal(writeErr, readErr)
				}
			}
		})
	}
}
