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

func TestRecentBytesAreLimited(t *testing.T) {
	cache := NewFileCache(2)
	bubble.Test(t, func(t *testing.T) {
		cache.created = time.Now()
		SetRecentMemory(cache, recentSize)
		first, second := openOnHost(t, cache), openOnHost(t, cache)
		follows := func(f *openFile, position int64) bool {
			f.WriteAt([]byte{1}, position)
			_, ok := readsRecent(f, position, 1)
			return ok
		}
		if follows(first, 0) || !follows(first, 1) {
			t.Error("a file must keep its bytes after the first read that has needed them")
		}
		if follows(second, 0) || follows(second, 1) {
			t.Error("a second file has exceeded the limit")
		}
		time.Sleep(recentFor + time.Millisecond)
		if _, ok := readsRecent(first, 1, 1); ok {
			t.Error("a late read has not gone to the file")
		}
	})
	if used, _ := RecentMemory(cache); used != 0 {
		t.Errorf("closed files still count %d bytes", used)
	}
}
