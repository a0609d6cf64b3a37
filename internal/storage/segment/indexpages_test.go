package segment

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

// view returns all entries, including those that are only in the file.
func (v *indexView[E]) view() []E {
	if v.first == 0 {
		return v.tail.view()
	}
	b, err := encodeIndex(v, v.pages.layout)
	if err != nil {
		panic(err)
	}
	entries, _ := parseOrdered(v.pages.layout, b)
	return entries
}

func searchOffsets(list []offsetEntry, target int64) (offsetEntry, bool) {
	e, ok, _ := floorEntry(noOffsets.withTail(0, list, 0), byOffset, target)
	return e, ok
}

func searchPositions(list []offsetEntry, target int64) (offsetEntry, bool) {
	e, ok, _ := ceilingEntry(noOffsets.withTail(0, list, 0), byPosition, target)
	return e, ok
}

func searchTimes(list []timeEntry, target int64) (timeEntry, bool) {
	e, ok, _ := floorEntry(noTimes.withTail(0, list, 0), byTimestamp, target)
	return e, ok
}

// pagedConfig gives every batch an index entry.
func pagedConfig() Config { return Config{Files: NewFileCache(2), Indexes: NewIndexCache(64 << 10)} }

// appendRange appends a batch for each offset in [from, to), with the timestamp t0 plus its offset.
func appendRange(t *testing.T, s *Segment, from, to int64) {
	t.Helper()
	var set []byte
	for o := from; o < to; o++ {
		set = append(set, batch(t, o, 1, t0+o, 0)...)
	}
	must(t, s.Append(set))
}

// reopenedRange returns a segment that appendRange has filled, and of which nothing is in memory.
func reopenedRange(t *testing.T, count int64) (*vfs.Mem, *Segment) {
	t.Helper()
	m := newFS(t)
	s := create(t, m, 0, pagedConfig())
	appendRange(t, s, 0, count)
	wantShortTails(t, s, 600)
	must(t, s.Close())
	return m, open(t, m, 0, pagedConfig())
}

func wantShortTails(t *testing.T, s *Segment, most int) {
	t.Helper()
	idx, err := s.indexes()
	must(t, err)
	got := max(cap(idx.offsets.Load().tail.entries), cap(idx.times.Load().tail.entries))
	if got > most {
		t.Errorf("got %d entries in memory, want at most %d", got, most)
	}
}

// wantFound looks up a batch of appendRange by offset and by timestamp.
func wantFound(t *testing.T, s *Segment, offset int64) {
	t.Helper()
	p, _, err := s.Translate(offset, 0)
	must(t, err)
	r, _, err := s.OffsetByTimestamp(t0+offset, 0)
	must(t, err)
	if p.BaseOffset != offset || r.Offset != offset {
		t.Fatalf("got %d by offset and %d by timestamp, want %d", p.BaseOffset, r.Offset, offset)
	}
}

func TestIndexCostIsIndependentOfSize(t *testing.T) {
	for _, count := range []int64{5_000, 50_000} {
		m, s := reopenedRange(t, count)
		f := func(name string, readsMax, bytesMax int64, do func()) {
			t.Helper()
			var reads, size int64
			s.cfg.Indexes.cache.evictAll()
			m.SetHook(func(op vfs.Op) error {
				if op.Kind == vfs.OpRead {
					size += op.Size
					if strings.HasSuffix(op.Name, "index") {
						reads++
					}
				}
				return nil
			})
			do()
			m.SetHook(nil)
			_, cached := s.cfg.Indexes.Size()
			if reads > readsMax || size > bytesMax || cached > 64<<10 {
				t.Errorf("%d batches, %s: %d index reads, %d bytes read, %d bytes cached", count, name, reads, size, cached)
			}
		}
		translate := func(offset int64) {
			_, _, err := s.Translate(offset, 0)
			must(t, err)
		}
		f("offset", 3, 32<<10, func() { translate(count / 3) })
		f("timestamp", 5, 256<<10, func() { wantFound(t, s, count/3) })
		f("largest timestamp", 2, 8<<10, func() {
			_, _, err := s.MaxTimestampRecord()
			must(t, err)
		})
		f("last entries", 2, 8<<10, func() {
			_, offset, err := s.LastIndexed()
			if err != nil || offset != count-1 {
				t.Errorf("got the last indexed offset %d (%v), want %d", offset, err, count-1)
			}
		})
		// Each page is read once. When the cache first fills, it may evict the tails and the current page.
		f("sequential", 6+count/pageEntries, math.MaxInt64, func() {
			for o := int64(0); o < count; o += 250 {
				translate(o)
			}
		})
		f("first append", 2, 8<<10, func() { appendRange(t, s, count, count+1) })
		f("truncation", 3, 64<<10, func() {
			_, err := s.TruncateTo(count / 2)
			must(t, err)
		})
		wantShortTails(t, s, keptEntries)
	}
}

// Random appends, truncations and restarts with uneven offsets and unordered timestamps agree with a list of the
// batches. With intact files nothing is rebuilt, and corrupt files change no result.
func TestPagedIndexModel(t *testing.T) {
	for seed := range uint64(8) {
		rng, m, corrupt := rand.New(rand.NewPCG(seed, 1)), newFS(t), seed%2 == 1
		cfg := pagedConfig()
		cfg.Indexes = NewIndexCache(1 << (seed / 2 * 7))
		padding := 0
		if seed%4 == 3 { // lookups in a large segment skip the corrupt entries, which accumulate because nothing runs the queue
			NewRebuildQueue(cfg.Indexes)
			padding = 500
		}
		s := create(t, m, 0, cfg)
		var offsets, times []int64
		next, now := int64(0), int64(t0)
		for range 20 {
			step := int64(1) << rng.IntN(10)
			for range 2 + rng.IntN(1500) {
				next, now = next+step, now+rng.Int64N(1+step)
				offsets, times = append(offsets, next), append(times, now-rng.Int64N(3))
				must(t, s.Append(batch(t, next, 1, times[len(times)-1], padding)))
			}
			if rng.IntN(8) == 0 {
				must(t, s.Close())
				s = open(t, m, 0, cfg)
			}
			must(t, s.MakeIndexFiles())
			kind := indexKinds[rng.IntN(2)]
			if corrupt && fileSize(t, s, kind) > 0 {
				flip(t, m, s.Path(kind), rng.Int64N(8*fileSize(t, s, kind)))
			}
			generation := s.index.generation
			if rng.IntN(3) == 0 {
				n := max(1, len(offsets)-1-rng.IntN(1200))
				if rng.IntN(2) == 0 {
					n = max(1, min(n, n/pageEntries*pageEntries+rng.IntN(4)))
				}
				_, err := s.TruncateTo(offsets[n])
				must(t, err)
				offsets, times, generation = offsets[:n], times[:n], generation+1
			}
			for range 30 {
				i := rng.IntN(len(offsets))
				p, _, err := s.Translate(offsets[i], 0)
				must(t, err)
				r, _, err := s.OffsetByTimestamp(times[i], 0)
				must(t, err)
				upper, ok := s.UpperBound(p.Position, p.Size)
				first := slices.IndexFunc(times, func(ts int64) bool { return ts >= times[i] })
				if p.BaseOffset != offsets[i] || r.Offset != offsets[first] || ok && upper <= offsets[i] {
					t.Fatalf("seed %d, offset %d: got %+v, %+v and the upper limit %d", seed, offsets[i], p, r, upper)
				}
			}
			r, _, err := s.MaxTimestampRecord()
			if err != nil || r.Offset != offsets[slices.Index(times, slices.Max(times))] {
				t.Fatalf("seed %d: largest timestamp: got %+v, %v", seed, r, err)
			}
			if !corrupt && s.index.generation != generation {
				t.Fatalf("seed %d: intact indexes were rebuilt", seed)
			}
		}
		must(t, s.Seal())
		_, err := s.Export(nil)
		must(t, err)
	}
}

// A corrupt entry can be in order and point to a later batch with the same timestamp.
func TestTimeEntryPointsToLaterBatch(t *testing.T) {
	m := newFS(t)
	s := create(t, m, 0, pagedConfig())
	for o := range int64(16) {
		must(t, s.Append(batch(t, o, 1, t0+o/4, 0)))
	}
	must(t, s.Close())
	mustReplace(t, s, TimeIndexFile, encode([]timeEntry{{t0, 0}, {t0 + 1, 6}, {t0 + 2, 8}, {t0 + 3, 13}}))
	s = open(t, m, 0, pagedConfig())
	r, _, err := s.OffsetByTimestamp(t0+1, 0)
	must(t, err)
	largest, _, err := s.MaxTimestampRecord()
	if r.Offset != 4 || largest.Offset != 12 || err != nil {
		t.Errorf("got %d and %d, %v, want 4 and 12", r.Offset, largest.Offset, err)
	}
}

// A truncation makes an entry the last one that nothing has checked so far.
func TestTruncationChecksLastTimeEntry(t *testing.T) {
	m := newFS(t)
	s := create(t, m, 0, pagedConfig())
	for o := range int64(8) {
		must(t, s.Append(batch(t, o, 1, t0+100*o, 0)))
	}
	must(t, s.Close())
	b := content(t, s, TimeIndexFile)
	binary.BigEndian.PutUint64(b[2*timeEntrySize:], t0+350)
	mustReplace(t, s, TimeIndexFile, b)
	s = open(t, m, 0, pagedConfig())
	_, err := s.TruncateTo(4)
	must(t, err)
	got, err := s.LargestTimestamp()
	if got != t0+300 || err != nil {
		t.Errorf("got %d, %v, want %d", got, err, t0+300)
	}
}

func TestLargeIndexRebuild(t *testing.T) {
	const count = 2*streamEntries + 100
	f := func(name string, written bool, prepare func(*vfs.Mem, *Segment)) {
		t.Run(name, func(t *testing.T) {
			m, s := reopenedRange(t, count)
			want := content(t, s, IndexFile)
			bad := slices.Clone(want)
			clear(bad[8192:12288])
			mustReplace(t, s, IndexFile, bad)
			prepare(m, s)
			wantFound(t, s, 1200)
			m.SetHook(nil)
			if written {
				wantShortTails(t, s, keptEntries)
			} else {
				want = bad
			}
			names, err := m.ReadDir(testDir)
			if len(names) != 3 || err != nil || !bytes.Equal(content(t, s, IndexFile), want) {
				t.Errorf("files %v, %v; want three, and the index replaced: %v", names, err, written)
			}
		})
	}
	f("zeros", true, func(*vfs.Mem, *Segment) {})
	f("missing", true, func(m *vfs.Mem, s *Segment) { must(t, m.Remove(s.Path(IndexFile))) })
	f("held", false, func(_ *vfs.Mem, s *Segment) { s.HoldIndexFiles() })
	f("released", true, func(_ *vfs.Mem, s *Segment) {
		s.HoldIndexFiles()
		wantFound(t, s, 1200)
		s.ReleaseIndexFiles()
	})
	f("lost end", false, func(_ *vfs.Mem, s *Segment) {
		s.size.Store(s.Size() / count * (count - 10))
		s.EnableQuarantine(count)
	})
	for _, kind := range []vfs.OpKind{vfs.OpCreate, vfs.OpWrite, vfs.OpSync, vfs.OpRename} {
		f("failed "+kind.String(), false, func(m *vfs.Mem, _ *Segment) {
			m.SetHook(func(op vfs.Op) error {
				if op.Kind == kind && strings.HasSuffix(op.Name, DeletedSuffix) {
					return syscall.ENOSPC
				}
				return nil
			})
		})
	}
}

func TestRebuildDoesNotBlockOthers(t *testing.T) {
	const count = 5000
	m, s := reopenedRange(t, count)
	flip(t, m, s.Path(IndexFile), 8*800)
	var stopped atomic.Bool
	reached, resume, done := make(chan struct{}), make(chan struct{}), make(chan error)
	m.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, DeletedSuffix) && !stopped.Swap(true) {
			close(reached)
			<-resume
		}
		return nil
	})
	go func() { done <- readOne(s, 100) }()
	<-reached
	appendRange(t, s, count, count+1000)
	wantFound(t, s, count+500)
	must(t, s.Flush())
	close(resume)
	must(t, <-done)
	got := s.idx.Load().offsets.Load().count()
	if got != count+999 {
		t.Errorf("got %d entries, want %d", got, count+999)
	}
}

func TestRecoveryReusesIndexFiles(t *testing.T) {
	for _, corrupt := range []bool{false, true} {
		m, s := reopenedRange(t, 3*streamEntries+100)
		want := content(t, s, TimeIndexFile)
		if corrupt {
			flip(t, m, s.Path(TimeIndexFile), 4*int64(len(want)))
		}
		r, err := s.BeginRecovery(func(Located) error { return nil }, math.MaxInt64, nil, nil)
		must(t, err)
		if !corrupt {
			wantShortTails(t, s, 200)
		}
		wantFound(t, s, 2000)
		must(t, r.Commit())
		wantShortTails(t, s, keptEntries)
		if !bytes.Equal(content(t, s, TimeIndexFile), want) {
			t.Errorf("corrupt %v: the time index differs after the recovery", corrupt)
		}
	}
}

func TestEmptiedOffsetIndexIsRebuilt(t *testing.T) {
	m := newFS(t)
	s := create(t, m, 0, pagedConfig())
	for o := range int64(18) {
		must(t, s.Append(batch(t, o, 1, t0+o, maxUnindexed/16)))
	}
	must(t, s.Close())
	mustReplace(t, s, IndexFile, nil)
	e, _, err := open(t, m, 0, pagedConfig()).floorEntry(17)
	if e.offset != 17 || err != nil {
		t.Errorf("got %v, %v, want the entry of offset 17", e, err)
	}
}

func TestRecoveryWithoutSpaceForIndexes(t *testing.T) {
	m, s := reopenedRange(t, 2000)
	m.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite {
			return syscall.ENOSPC
		}
		return nil
	})
	_, err := s.Recover(func(Located) error { return nil }, math.MaxInt64, nil)
	must(t, err)
	wantFound(t, s, 100)
	must(t, s.SealRecovered())
	must(t, s.Flush())
	wantFound(t, s, 100)
	must(t, s.Close())
}
