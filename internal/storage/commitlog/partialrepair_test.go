package commitlog

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// offsetStates returns one character per offset: r if it is readable, ! if a read fails, and - if it is skipped silently.
func offsetStates(t *testing.T, l *Log, upTo Isolation) (states string) {
	t.Helper()
	for offset := range l.Offsets().End {
		r, err := l.Read(offset, 1, upTo, segment.WholeFirst)
		switch {
		case errors.Is(err, segment.ErrCorrupt):
			states += "!"
		case err != nil:
			t.Fatal(err)
		case r.Slice.Size() == 0 || r.Slice.First().BaseOffset > offset:
			states += "-"
		default:
			states += "r"
		}
		r.Slice.Release()
	}
	return states
}

func wantStates(t *testing.T, l *Log, upTo Isolation, oneOf ...string) {
	t.Helper()
	got := offsetStates(t, l, upTo)
	if !slices.Contains(oneOf, got) {
		t.Fatalf("got the offsets %q, want one of %q; quarantine %v", got, oneOf, l.Quarantine())
	}
}

// logWithStates returns a log of one sealed segment, with a corrupt batch for each ! in states.
func logWithStates(t *testing.T, states string) (*vfs.Mem, *Log) {
	fsys := vfs.NewMem()
	l := openLog(t, testOptions(fsys))
	for range states {
		mustAppend(t, l, spec{tag: "plain"}.build(t))
	}
	must(t, errors.Join(l.Roll(), l.Flush()))
	fsys = fsys.CrashClone(nil)
	path := dir + segment.Name(0, segment.LogFile, "")
	b, err := vfs.ReadFile(fsys, path, 1<<20)
	must(t, err)
	for i, state := range states {
		if state == '!' {
			b[(i+1)*len(b)/len(states)-2] ^= 1
		}
	}
	must(t, vfs.WriteFileAtomic(fsys, path, b))
	return fsys, scrubbed(t, fsys)
}

// powerLossesDuring returns what a power loss may leave before each change that f makes.
func powerLossesDuring(fsys *vfs.Mem, f func()) []*vfs.Mem {
	var mu sync.Mutex // the background flush after a roll also calls the hook
	var crashes []*vfs.Mem
	rng := rand.New(rand.NewPCG(1, 2))
	fsys.SetHook(func(op vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.Changes() {
			crashes = append(crashes, fsys.CrashClone(rng), fsys.CrashClone(rng), fsys.CrashClone(rng))
		}
		return nil
	})
	f()
	fsys.SetHook(nil)
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(crashes)
}

func repairAll(t *testing.T, l, from *Log) {
	t.Helper()
	for _, d := range l.Quarantine() {
		must(t, l.Repair(d.Segment, sourceOf(t, from)))
	}
}

// A crash leaves the state from before or after a partial repair, and a complete replica can supply the rest later.
func TestPartialRepair(t *testing.T) {
	const intact = "rrrrrrrrr"
	_, good := logWithStates(t, intact)
	f := func(before, source, after string) {
		t.Log(before, source)
		fsys, l := logWithStates(t, before)
		_, other := logWithStates(t, source)
		crashes := powerLossesDuring(fsys, func() { must(t, l.Repair(0, sourceOf(t, other))) })
		wantStates(t, l, ReadCommitted, after)
		wantStates(t, scrubbed(t, fsys.CrashClone(nil)), ReadCommitted, after)
		err := l.Repair(0, sourceOf(t, other))
		if !errors.Is(err, ErrGap) {
			t.Errorf("the second repair: got %v, want %v", err, ErrGap)
		}
		for _, crashed := range crashes {
			l := scrubbed(t, crashed)
			wantStates(t, l, ReadCommitted, before, after)
			repairAll(t, l, good)
			wantStates(t, l, ReadCommitted, intact)
		}
	}
	f("r!r!r!rrr", "rrr!rrrrr", "rrr!rrrrr")
	f("r!!!!!!!r", "!r!r!r!rr", "rr!r!r!rr")
	f("!!rrrrr!!", "!rrrrrrr!", "!rrrrrrr!")
}

func TestPartialRepairKeepsCorruptBytes(t *testing.T) {
	fsys, l := logWithStates(t, "r!!rrrrrr")
	_, other := logWithStates(t, "r!rrrrrrr")
	old, err := vfs.ReadFile(fsys, dir+segment.Name(0, segment.LogFile, ""), 1<<20)
	must(t, err)
	d := l.Quarantine()[0]
	repairAll(t, l, other)
	fsys = fsys.CrashClone(nil)
	scrubbed(t, fsys)
	got, err := vfs.ReadFile(fsys, dir+"00000000000000000001-2.corrupt.aside", 1<<20)
	if err != nil || !bytes.Equal(got, old[d.Position:d.Position+d.Size]) {
		t.Errorf("got %x (%v), want %v", got, err, d)
	}
}

// The records of a transaction stay hidden while its ABORT marker is lost.
func TestPartialRepairWithLostMarker(t *testing.T) {
	fsys, l := corruptTwin(t, 3, true)
	_, other := corruptTwin(t, 3, false)
	repairAll(t, l, other)
	for _, l := range []*Log{l, scrubbed(t, fsys.CrashClone(nil))} {
		wantStates(t, l, ReadCommitted, "r!rr!rrrr")
		repairAll(t, l, twin(t, vfs.NewMem()))
		wantStates(t, l, ReadCommitted, "rrrrrrrrr")
	}
}

// replicate appends the batches of a leader up to end.
func replicate(t *testing.T, l, leader *Log, end int64) {
	for l.Offsets().End < end {
		r, err := leader.Read(l.Offsets().End, 1, ReadLogEnd, segment.WholeFirst)
		must(t, err)
		_, err = l.AppendAsFollower(contents(t, r), 9)
		must(t, err)
	}
	l.SetHighWatermark(end)
	must(t, l.Flush())
}

// A follower skips the ABORT marker at offset 4.
func TestSkipLost(t *testing.T) {
	good, fsys := twin(t, vfs.NewMem()), vfs.NewMem()
	l := openLog(t, testOptions(fsys))
	replicate(t, l, good, 4)
	for _, crashed := range powerLossesDuring(fsys, func() { must(t, l.SkipLost(5, 9)) }) {
		wantStates(t, openLog(t, testOptions(crashed)), ReadLogEnd, "rrrr", "rrrr!")
	}
	replicate(t, l, good, 9)
	q := l.Quarantine()[0]
	if !q.SkippedIn(9) || q.SkippedIn(10) {
		t.Errorf("got %v, want a range that was skipped in epoch 9", q)
	}
	for _, l := range []*Log{l, scrubbed(t, fsys.CrashClone(nil))} {
		wantStates(t, l, ReadCommitted, "r!rr!rrrr")
		repairAll(t, l, good)
		wantStates(t, l, ReadCommitted, "rrrrrrrrr")
	}
}

func TestSkipLostOnFullDisk(t *testing.T) {
	good, fsys := twin(t, vfs.NewMem()), vfs.NewMem()
	l := openLog(t, testOptions(fsys))
	replicate(t, l, good, 4)
	fsys.SetHook(func(op vfs.Op) error {
		if op.Name == dir+segment.Name(5, segment.LogFile, "") {
			return syscall.ENOSPC
		}
		return nil
	})
	err := l.SkipLost(5, 9)
	if err == nil || l.Failed() != nil {
		t.Fatalf("got %v and the failure %v, want only an error", err, l.Failed())
	}
	wantStates(t, l, ReadLogEnd, "rrrr")
	wantStates(t, openLog(t, testOptions(fsys.CrashClone(nil))), ReadLogEnd, "rrrr")
}
