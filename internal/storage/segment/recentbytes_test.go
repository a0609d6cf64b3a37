package segment

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

func openOnHost(t *testing.T, cache *FileCache) *openFile {
	path := filepath.Join(t.TempDir(), "0.log")
	c := &cachedFile{cache: cache, opener: func() (vfs.File, error) { return vfs.OS.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600) }}
	f, err := c.acquire()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		f.release()
		c.close()
	})
	return f
}

func readsRecent(f *openFile, position int64, size int) (got []byte, ok bool) {
	got = make([]byte, size)
	return got, f.readRecent(position, size, func() []byte { return got })
}

// Whatever memory returns after appends, overwrites and truncations is what the file has.
func TestRecentBytesEqualTheFile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cache := NewFileCache(1)
		SetRecentMemory(cache, recentSize)
		f, random := openOnHost(t, cache), rand.New(rand.NewPCG(1, 2))
		var size int64
		hits := 0
		for range 3000 {
			p := make([]byte, 1+random.IntN([]int{100, 3000, 3000, 20_000}[random.IntN(4)]))
			rand.NewChaCha8([32]byte{byte(size), byte(size >> 8), byte(len(p))}).Read(p)
			position := size
			switch random.IntN(20) {
			case 0:
				size = max(size-random.Int64N(recentSize), 0)
				position = size
				f.Truncate(size)
			case 1:
				position = max(size-random.Int64N(recentSize), 0)
			}
			f.WriteAt(p, position)
			size = max(size, position+int64(len(p)))
			from := max(size-1-random.Int64N(recentSize+100), 0)
			got, ok := readsRecent(f, from, 1+random.IntN(int(size-from)+10))
			if !ok {
				continue
			}
			hits++
			want := make([]byte, len(got))
			if _, err := f.ReadAt(want, from); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("%d bytes at %d of %d differ from the file: %v", len(got), from, size, err)
			}
		}
		if hits < 500 {
			t.Errorf("only %d reads were served from memory", hits)
		}
	})
}

// follows appends a byte, and reports whether memory has it.
func follows(f *openFile, position int64) bool {
	f.WriteAt([]byte{byte(position)}, position)
	got, ok := readsRecent(f, position, 1)
	return ok && got[0] == byte(position)
}

func TestOnlyBusyFilesKeepRecentBytes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cache := NewFileCache(1)
		SetRecentMemory(cache, recentSize)
		f := openOnHost(t, cache)
		for position := range int64(5) {
			follows(f, position)
			readsRecent(f, position, 1) // another reader
			time.Sleep(recentFor + time.Millisecond)
		}
		if used, _ := RecentMemory(cache); used != 0 {
			t.Errorf("a file with rare appends uses %d bytes", used)
		}
		if follows(f, 5) || follows(f, 6) || !follows(f, 7) {
			t.Error("a file must keep its bytes after two quick appends that were read")
		}
		time.Sleep(recentFor + time.Millisecond)
		if _, ok := readsRecent(f, 7, 1); ok {
			t.Error("a late read has not gone to the file")
		}
	})
}

func TestRecentBytesPassToABusyFile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cache := NewFileCache(2)
		SetRecentMemory(cache, recentSize)
		first, second := openOnHost(t, cache), openOnHost(t, cache)
		getsMemory := func(f *openFile, from int64) bool {
			return !follows(f, from) && !follows(f, from+1) && follows(f, from+2)
		}
		if !getsMemory(first, 0) || getsMemory(second, 0) {
			t.Fatal("only the first file fits the limit")
		}
		lent := first.recent.Load()

		time.Sleep(recentIdle + time.Millisecond)
		SetRecentMemory(cache, 2*recentSize)
		if !getsMemory(second, 3) || first.recent.Load() != nil {
			t.Fatal("the idle file has kept its memory")
		}
		if used, _ := RecentMemory(cache); used != recentSize {
			t.Errorf("one busy file uses %d bytes", used)
		}
		lent.add(first, []byte{99}, 5, cache.clock()) // as by a write and a read that began before the handover
		if lent.read(first, 5, 1, cache.clock(), func() []byte { return []byte{0} }) {
			t.Error("a file has read the bytes of another")
		}
		if got, ok := readsRecent(second, 5, 1); !ok || got[0] != 5 {
			t.Errorf("a file has changed the bytes of another to %v", got)
		}

		SetRecentMemory(cache, 0)
		if used, _ := RecentMemory(cache); used != 0 || follows(second, 6) {
			t.Errorf("%d bytes remain beyond a lower limit", used)
		}
	})
}
