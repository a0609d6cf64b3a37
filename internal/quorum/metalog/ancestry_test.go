package metalog

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestAncestryExcludes(t *testing.T) {
	ancestry := Ancestry{{3, 10, 33}, {5, 20, 55}}
	f := func(offset int64, epoch int32, stamp uint32, want bool) {
		t.Helper()
		p := Point{OffsetAndEpoch{offset, epoch}, stamp}
		if ancestry.Excludes(p) != want || ancestry.Since(epoch).Excludes(p) != want {
			t.Errorf("Excludes(%v) is not %v", p, want)
		}
	}
	f(0, 0, 0, false)
	f(10, 2, 22, false)
	f(11, 2, 22, true)
	f(20, 3, 33, false)
	f(20, 3, 0, false)
	f(20, 3, 34, true)
	f(21, 3, 33, true)
	f(15, 4, 0, true)
	f(99, 5, 55, false)
	f(99, 6, 0, true)
}

func TestAncestryFork(t *testing.T) {
	ancestry := Ancestry{{3, 10, 33}, {5, 20, 55}}
	if got := ancestry.Divergence(OffsetAndEpoch{20, 3}); got != nil {
		t.Errorf("a prefix diverges at %v", got)
	}
	if got := ancestry.Divergence(OffsetAndEpoch{21, 3}); got == nil || *got != (OffsetAndEpoch{20, 3}) {
		t.Errorf("a longer log diverges at %v, want offset 20 of epoch 3", got)
	}
}

func FuzzDecodeAncestry(f *testing.F) {
	f.Add(Ancestry{{3, 10, 33}, {5, 20, 55}}.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if a := DecodeAncestry(b); a != nil && !bytes.Equal(a.Encode(), b) {
			t.Errorf("%x is decoded as %v", b, a)
		}
	})
}

// committedStore returns a voter's log of four entries, of which three are committed.
func committedStore(t *testing.T) (*store, *vfs.Mem) {
	fsys, _ := metatest.MemDir(t)
	s := mustOpenStore(t, fsys, 2)
	s.mustStore(t, own(t, 1, 1, raft.LogNoop, raft.LogBarrier, raft.LogBarrier, raft.LogBarrier)...)
	s.Commit(3)
	if err := s.store.SaveCommitted(true); err != nil {
		t.Fatal(err)
	}
	return s, fsys
}

func TestCommittedEntriesStayAfterCrash(t *testing.T) {
	_, fsys := committedStore(t)
	leader := newStore(t, 1)
	leader.mustStore(t, own(t, 1, 1, raft.LogNoop, raft.LogCommand, raft.LogCommand, raft.LogCommand, raft.LogCommand)...)
	if err := leader.snapshotAt(5); err != nil {
		t.Fatal(err)
	}
	f := func(change func(*store) error, want error, end int64) {
		t.Helper()
		s := mustOpenStore(t, fsys.CrashClone(nil), 2)
		if err := change(s); !errors.Is(err, want) || s.NextOffset() != end {
			t.Errorf("got %v and the end offset %d, want %v and %d", err, s.NextOffset(), want, end)
		}
	}
	f(func(s *store) error { return s.DeleteRange(4, 4) }, nil, 3)
	f(func(s *store) error { return s.DeleteRange(3, 4) }, ErrDiverged, 4)
	f(func(s *store) error { return s.receive(leader) }, ErrDiverged, 4)
}

// After a crash at any point, a repeated Replace installs the snapshot, and the log that it drops is set aside once.
func TestReplaceAfterCrash(t *testing.T) {
	s, original := committedStore(t)
	s.mustStore(t, own(t, 5, 1, raft.LogCommand)...)
	o, end := s.store.opts, OffsetAndEpoch{1000, 7}
	older, err := ReadCopy(o)
	if err != nil {
		t.Fatal(err)
	}
	older.End.Offset = 2
	snapshot, err := older.Continue(end, older.Image.Records(), nil, 9)
	if err != nil {
		t.Fatal(err)
	}
	for point, done := uint64(0), false; !done; point++ {
		fsys, ops := original.CrashClone(nil), uint64(0)
		fsys.SetHook(func(vfs.Op) error {
			ops++
			if ops > point {
				return errors.New("crashed")
			}
			return nil
		})
		o.FS = fsys
		done = Replace(o, snapshot) == nil
		o.FS = fsys.CrashClone(rand.New(rand.NewPCG(point, 1)))
		err := Replace(o, snapshot)
		after, readErr := ReadCopy(o)
		list, listErr := o.FS.ReadDir(o.Dir)
		if err := errors.Join(err, readErr, listErr); err != nil {
			t.Fatalf("crash point %d: %v", point, err)
		}
		strays := slices.DeleteFunc(list, func(e fs.DirEntry) bool { return !strings.HasSuffix(e.Name(), "-stray") })
		if after.End != end || len(strays) != 1 {
			t.Fatalf("crash point %d: the log ends at %v, and %d logs are set aside", point, after.End, len(strays))
		}
	}
}
