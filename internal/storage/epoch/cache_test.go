package epoch

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

func epochsOf(t *testing.T, pairs ...int64) *Cache {
	t.Helper()
	c := New(vfs.NewMem(), ".")
	for i := 0; i < len(pairs); i += 2 {
		c.Assign(int32(pairs[i]), pairs[i+1])
	}
	return c
}

func wantEpochs(t *testing.T, c *Cache, pairs ...int64) {
	t.Helper()
	var want []checkpoint.EpochEntry
	for i := 0; i < len(pairs); i += 2 {
		want = append(want, checkpoint.EpochEntry{Epoch: int32(pairs[i]), StartOffset: pairs[i+1]})
	}
	if diff := cmp.Diff(want, append([]checkpoint.EpochEntry(nil), c.Entries()...)); diff != "" {
		t.Errorf("epochs (-want +got):\n%s", diff)
	}
	if err := c.Check(1 << 62); err != nil {
		t.Error(err)
	}
}

func TestEpochCacheAssign(t *testing.T) {
	c := epochsOf(t, 0, 0, 1, 10)
	c.Assign(1, 15) // known
	wantEpochs(t, c, 0, 0, 1, 10)
	c.Assign(1, 5) // earlier start: replaced
	wantEpochs(t, c, 0, 0, 1, 5)
	c.Assign(4, 20)
	c.Assign(2, 30) // drops the later epoch 4
	wantEpochs(t, c, 0, 0, 1, 5, 2, 30)
	c.Assign(5, 5) // drops by start offset
	wantEpochs(t, c, 0, 0, 5, 5)
	c.Assign(-1, 9)
	c.Assign(9, -1)
	wantEpochs(t, c, 0, 0, 5, 5)
}

func TestEpochCacheEndOffset(t *testing.T) {
	c := epochsOf(t, 2, 10, 4, 20, 7, 30)
	f := func(epoch, wantEpoch int32, wantOffset int64) {
		t.Helper()
		if e, o := c.EndOffset(epoch, 100); e != wantEpoch || o != wantOffset {
			t.Errorf("endOffset(%d) = %d, %d, want %d, %d", epoch, e, o, wantEpoch, wantOffset)
		}
	}
	f(-1, -1, -1)
	f(0, 0, 10) // below all: the first start
	f(2, 2, 20)
	f(3, 2, 20)
	f(4, 4, 30)
	f(6, 4, 30)
	f(7, 7, 100)
	f(8, -1, -1)
	if e, o := epochsOf(t).EndOffset(0, 100); e != -1 || o != -1 {
		t.Errorf("empty: got %d, %d", e, o)
	}
}

func TestEpochCacheEpochFor(t *testing.T) {
	c := epochsOf(t, 2, 10, 4, 20)
	for offset, want := range map[int64]int32{9: -1, 10: 2, 19: 2, 20: 4, 99: 4} {
		if got, _ := c.EpochFor(offset, 100); got != want {
			t.Errorf("epochFor(%d) = %d, want %d", offset, got, want)
		}
	}
}

// The leader's epoch starts at the log end until a batch is written in it.
func TestEpochCacheEnter(t *testing.T) {
	f := func(c *Cache, epoch, wantEpoch int32, wantOffset int64) {
		t.Helper()
		if e, o := c.EndOffset(epoch, 30); e != wantEpoch || o != wantOffset {
			t.Errorf("endOffset(%d) = %d, %d, want %d, %d", epoch, e, o, wantEpoch, wantOffset)
		}
	}
	c := epochsOf(t, 2, 10, 4, 20)
	c.Enter(7, 30)
	wantEpochs(t, c, 2, 10, 4, 20)
	f(c, 1, 1, 10)
	f(c, 3, 2, 20)
	f(c, 4, 4, 30)
	f(c, 6, 4, 30)
	f(c, 7, 7, 30)
	f(c, 8, -1, -1)
	for offset, want := range map[int64]int32{9: -1, 29: 4, 30: 7, 31: 7} {
		if got, _ := c.EpochFor(offset, 30); got != want {
			t.Errorf("epochFor(%d) = %d, want %d", offset, got, want)
		}
	}
	c.TruncateFromStart(30) // the idle epoch replaces an entry at the log end
	f(c, 4, 4, 30)
	if got, _ := c.EpochFor(30, 30); got != 7 || c.LatestEpoch() != 7 {
		t.Errorf("epochFor(30) = %d, latest %d, want 7", got, c.LatestEpoch())
	}
	c.Assign(7, 30) // the first batch
	wantEpochs(t, c, 7, 30)

	c = epochsOf(t)
	c.Enter(3, 0)
	f(c, 0, 0, 30)
	f(c, 3, 3, 30)

	c = epochsOf(t, 2, 10, 9, 20)
	c.Enter(7, 30) // there was no leader in epoch 9
	wantEpochs(t, c, 2, 10, 7, 30)
	c.Assign(5, 30) // as the follower of a leader that never saw epoch 7
	if c.LatestEpoch() != 5 {
		t.Errorf("latest %d, want 5", c.LatestEpoch())
	}
}

func TestEpochCacheTruncate(t *testing.T) {
	c := epochsOf(t, 2, 10, 4, 20, 7, 30)
	c.TruncateFromEnd(30)
	wantEpochs(t, c, 2, 10, 4, 20)
	c.TruncateFromEnd(25)
	wantEpochs(t, c, 2, 10, 4, 20)
	c.TruncateFromStart(10)
	wantEpochs(t, c, 2, 10, 4, 20)
	c.TruncateFromStart(15)
	wantEpochs(t, c, 2, 15, 4, 20)
	c.TruncateFromStart(20)
	wantEpochs(t, c, 4, 20)
	c.TruncateFromStart(50)
	wantEpochs(t, c, 4, 50)
	c.TruncateFromEnd(0)
	wantEpochs(t, c)
}

func TestEpochCacheFile(t *testing.T) {
	fs := vfs.NewMem()

	c := New(fs, ".")
	c.Assign(1, 0)
	c.Assign(3, 7)
	if err := c.Sync(); err != nil {
		t.Fatal(err)
	}
	c.Assign(4, 9) // not synced
	again, err := Open(fs, ".")
	if err != nil {
		t.Fatal(err)
	}
	wantEpochs(t, again, 1, 0, 3, 7)
}

// A corrupt byte in the header loses no epoch, and the file is rewritten.
func TestEpochCacheFileWithAnotherHeader(t *testing.T) {
	fs := vfs.NewMem()
	const path, text = "leader-epoch-checkpoint", "0\n2\n1 0\n3 7\n"
	for i := range len("0\n2\n") {
		corrupt := []byte(text)
		corrupt[i] ^= 0x10
		if err := vfs.WriteFileAtomic(fs, path, corrupt); err != nil {
			t.Fatal(err)
		}
		c, err := Open(fs, ".")
		if !errors.Is(err, checkpoint.ErrCorrupt) || c == nil {
			t.Fatalf("%q: got %v, %v", corrupt, c, err)
		}
		wantEpochs(t, c, 1, 0, 3, 7)
		if err := c.Sync(); err != nil {
			t.Fatal(err)
		}
		if got, err := vfs.ReadFile(fs, path, 100); err != nil || string(got) != text {
			t.Errorf("%q: now %q, %v", corrupt, got, err)
		}
	}
}

// Retention deletes segments as soon as Sync returns, so a write that a background flush has only begun must not count.
func TestCacheIsDirtyUntilItsWriteIsDurable(t *testing.T) {
	fsys := vfs.NewMem()
	c := New(fsys, ".")
	c.Assign(1, 9)
	fsys.SetHook(func(op vfs.Op) error {
		if !c.Dirty() {
			t.Errorf("the cache counts as written before %v", op)
		}
		return nil
	})
	if err := c.Sync(); err != nil || c.Dirty() {
		t.Errorf("after Sync: got the error %v and dirty %v, want neither", err, c.Dirty())
	}
}
