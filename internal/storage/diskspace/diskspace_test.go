package diskspace

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/smalldisk"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	reserve = 1 << 20
	held    = reserve / 4
)

// A fixture has the directories /a and /b on one disk.
type fixture struct {
	*Ledger
	t    *testing.T
	mem  *vfs.Mem
	disk *smalldisk.Disk
}

func newFixture(t *testing.T) *fixture {
	x := &fixture{t: t, mem: vfs.NewMem(), disk: &smalldisk.Disk{Size: 20 * reserve}}
	x.Ledger = New(x.disk.Limit(x.mem), []string{"/a", "/b"}, reserve)
	for _, d := range x.dirs.Values() {
		must(t, x.mem.Mkdir(d.path, 0o755))
		hold(t, d)
	}
	return x
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func hold(t *testing.T, d *Dir) {
	level, err := d.Measure()
	must(t, errors.Join(err, d.Hold(level)))
}

func (x *fixture) create(path string) vfs.File {
	must(x.t, vfs.MkdirAll(x.mem, filepath.Dir(path), 0o755))
	f, err := x.FS().OpenFile(filepath.Clean(path), os.O_RDWR|os.O_CREATE, 0o644)
	must(x.t, err)
	return f
}

// exhaust writes to a new file until that fails for lack of space, and returns its size.
func (x *fixture) exhaust(path string) (size int64) {
	f := x.create(path)
	defer f.Close()
	for ; ; size += blockSize {
		_, err := f.WriteAt(make([]byte, blockSize), size)
		if vfs.IsFull(err) {
			return size
		}
		must(x.t, err)
	}
}

func TestWritersOfOneFileSystemStopAtTheReserve(t *testing.T) {
	const batch = 64 << 10
	x := newFixture(t)
	var writers sync.WaitGroup
	for i := range 32 {
		d := x.dirs.Values()[i%2]
		f := x.create(fmt.Sprintf("%s/t-%d/0.log", d.path, i))
		writers.Go(func() {
			for size := int64(0); ; size += batch {
				taken, ok := d.Take(NewRecords, batch)
				if !ok {
					return
				}
				_, err := f.WriteAt(make([]byte, batch), size)
				d.Done(taken)
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
	if free := x.disk.Free(x.mem); free < reserve-batch || free >= reserve+32*batch {
		t.Errorf("producers left %d bytes, want about %d", free, reserve)
	}
	x.exhaust("/b/t-1/0.log.cleaned")
	if free := x.disk.Free(x.mem); free != reserve/2 || !x.dirs.Values()[1].Full() {
		t.Errorf("compaction left %d bytes, want %d and a full disk", free, reserve/2)
	}
}

func TestReserveFileIsSpentInOrderAndRefilled(t *testing.T) {
	x := newFixture(t)
	x.exhaust("/a/old-0/0.log.cleaned")
	x.disk.Fill(x.mem)
	f := func(path string, want int64) {
		t.Helper()
		if got := x.exhaust(path); got != want {
			t.Errorf("%s got %d bytes, want %d", path, got, want)
		}
	}
	f("/a/t-0/0.log.cleaned", 0)
	end := x.dirs.Values()[0].Conserve()
	f("/a/t-0/0.snapshot", held/8)
	f("/a/t-0/0.index", 0)
	f("/a/t-0/0.timeindex", 0)
	f("/a/t-0/gregor-txn-summaries.tmp", 0)
	end()
	_, err := x.create("/a/t-0/1.snapshot").WriteAt(make([]byte, held/8), 0) // a marker can still roll the log
	must(t, err)
	f("/a/t-0/0.log", held/4)
	f("/a/t-0/2.snapshot", 0)
	f("/a/__consumer_offsets-7/0.log", held/4)
	f("/a/__consumer_offsets-7/0.index", held/8)
	f("/a/replication-offset-checkpoint.tmp", held/16)
	f("/a/__cluster_metadata-0/0.log", held/16)

	must(t, vfs.RemoveAll(x.mem, "/a/old-0"))
	d := x.dirs.Values()[0]
	hold(t, d)
	_, ok := d.Take(NewRecords, 1)
	if size := d.file.size.Load(); size != held || !ok {
		t.Errorf("the reserve file has %d bytes, want %d and appends to resume", size, held)
	}
}

func TestReserveFileOnHost(t *testing.T) {
	dir := t.TempDir()
	d := New(vfs.OS, []string{dir}, reserve).Dir(dir)
	hold(t, d)
	if !d.file.release(blockSize, 0) || d.file.size.Load() != held-blockSize {
		t.Errorf("got %d bytes, want %d", d.file.size.Load(), held-blockSize)
	}
	New(vfs.OS, []string{dir}, 0).Dir(dir).Load(0)
	_, err := os.Stat(d.file.path)
	if !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a reserve: got %v, want no file", err)
	}
}

func TestSmallAppendsRarelyChangeTheLedgerOfARoomyDisk(t *testing.T) {
	const total = 2 * coarseGrain
	f := func(diskSize int64, want int) {
		t.Helper()
		x := newFixture(t)
		x.disk.Size = diskSize
		d, file := x.dirs.Values()[0], x.create("/a/t-0/0.log")
		hold(t, d)
		start, changes := x.written.Load(), 0
		for size := int64(0); size < total; size += blockSize {
			before := x.written.Load()
			taken, _ := d.Take(NewRecords, blockSize)
			_, err := file.WriteAt(make([]byte, blockSize), size)
			must(t, err)
			if x.pending.Load() > 0 || x.written.Load() != before {
				changes++
			}
			d.Done(taken)
		}
		if counted := x.written.Load() - start; changes != want || counted != total {
			t.Errorf("disk of %d bytes: got %d bytes in %d changes, want %d in %d", diskSize, counted, changes, total, want)
		}
	}
	f(2*ampleRoom, 2)
	f(ampleRoom, total/blockSize)
}

func TestSpoolFileDoesNotMakeItsDiskFull(t *testing.T) {
	x := newFixture(t)
	d := x.dirs.Values()[0]
	const room = reserve / 8 // above the reserve
	_, err := x.create("/a/t-0/0.log").WriteAt(make([]byte, x.disk.Free(x.mem)-reserve-room), 0)
	must(t, err)
	spool := x.create("/a/gregor-1.spool")
	var size int64
	for ; err == nil; size += blockSize {
		_, err = spool.WriteAt(make([]byte, blockSize), size)
	}
	if free := x.disk.Free(x.mem); !vfs.IsFull(err) || free != reserve/4*3 {
		t.Errorf("the file ended with %v and left %d bytes, want three quarters of the reserve", err, free)
	}
	wantRoom := func(when string) {
		t.Helper()
		level, err := d.Measure()
		_, free, _ := x.FS().Space("/a")
		taken, admitted := d.Take(NewRecords, blockSize)
		d.Done(taken)
		if err != nil || level.Full() || !admitted || free != reserve+room {
			t.Errorf("%s: got %+v, %v, %d free bytes, admitted=%v", when, level, err, free, admitted)
		}
	}
	wantRoom("while the file is open")
	must(t, errors.Join(spool.Close(), x.mem.Remove("/a/gregor-1.spool")))
	wantRoom("afterwards")
}
