package segment

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

// After a misdirected write, exactly the overwritten batches are unreadable, whichever operation comes first.
func TestMisdirectedWrite(t *testing.T) {
	const batches, at = 600, 200
	valueSize := 3000
	f := func(step, source, count, head, tail int64) {
		first, m, size := coldSegmentOf(t, batches, step, valueSize)
		b := content(t, first, LogFile)
		copy(b[at*size+head:(at+count)*size-tail], b[source*size+head:])
		if tail > 0 { // the batches have equal values, so the last one would be intact
			clear(b[(at+count)*size-tail : (at+count)*size])
		}
		mustReplace(t, first, LogFile, b)
		read := func(t *testing.T, s *Segment, i int64) {
			sl, err := s.Read(i*step, 10_000, s.Size(), WholeFirst)
			defer sl.Release()
			lost := i >= at && i < at+count
			if errors.Is(err, ErrCorrupt) != lost || !lost && sl.Position() != i*size || i < at && i*size+int64(sl.Size()) > at*size {
				t.Fatalf("batch %d: got %d bytes at %d, %v", i, sl.Size(), sl.Position(), err)
			}
		}
		byTime := func(t *testing.T, s *Segment, i int64) {
			got, _, err := s.OffsetByTimestamp(t0+i, 0)
			if err != nil || got.Offset != max(i, at+count)*step {
				t.Fatalf("time of batch %d: got %+v, %v", i, got, err)
			}
		}
		for name, begin := range map[string]func(*testing.T, *Segment){
			"sequential":  func(*testing.T, *Segment) {},
			"inside":      func(t *testing.T, s *Segment) { read(t, s, at+count/2) },
			"after":       func(t *testing.T, s *Segment) { read(t, s, at+count) },
			"time inside": func(t *testing.T, s *Segment) { byTime(t, s, at+1) },
			"time after":  func(t *testing.T, s *Segment) { byTime(t, s, at+count+1) },
		} {
			t.Run(fmt.Sprint(name, " ", step, source, count, head, tail), func(t *testing.T) {
				cfg := first.cfg
				cfg.ReadOnly = true
				s, err := Open(m, testDir, 0, cfg)
				must(t, err)
				defer s.Abandon()
				s.EnableQuarantine(batches * step)
				begin(t, s)
				for i := int64(at - 10); i < at+count+10; i++ {
					read(t, s, i)
				}
				read(t, s, source)
				found, err := s.Scrub(nil)
				d := s.CorruptRanges()
				if found || err != nil || len(d) != 1 || d[0].Position != at*size || d[0].Size != count*size {
					t.Errorf("scrub: got %v, %v, %v", d, found, err)
				}
			})
		}
	}
	for _, step := range []int64{1, 3} {
		for _, source := range []int64{20, 450} {
			f(step, source, 1, 0, 0)
			f(step, source, 2, 0, 0)
			f(step, source, 100, 0, 0)
			f(step, source, 9, 0, 500)
			f(step, source, 9, 25, 500)
		}
	}
	for _, shift := range []int64{-20, -19, -5, -1, 1, 5, 19, 20} { // the copy touches or overlaps its source
		f(1, at+shift, 20, 0, 0)
	}
	// With batches of 512 bytes, these shifts could be mistaken for a bit flip in the length of the first batch.
	valueSize = 400 + 512 - len(batch(t, 0, 1, t0, 400))
	for _, shift := range []int64{-16, -8, -4, -2, -1, 1, 2, 4, 8, 16} {
		f(1, at+shift, 32, 0, 0)
	}
}

// One corrupt base offset that falls into a compaction gap does not make the batches before it look misplaced.
func TestBaseOffsetInsideEarlierGap(t *testing.T) {
	one := func(base int64) []byte { return batch(t, base, 1, t0, 20) }
	s := fileSegment(t, 0, one(0), one(80), one(81), one(82&^64), one(83), one(84))
	s.EnableQuarantine(85)
	_, err := s.Scrub(nil)
	d := s.CorruptRanges()
	if err != nil || len(d) != 1 || d[0].First != 82 || d[0].End != 83 {
		t.Errorf("got %v, %v, want offsets [82,83)", d, err)
	}
}

// A consumer gets each batch or an error, and at most one index interval of intact batches is quarantined with the copy.
func TestLongOrOverlappingCopy(t *testing.T) {
	const at = 50
	f := func(step, shift, count int64, modes ...string) {
		batches := at + max(shift, 0) + count + 20
		first, m, size := coldSegment(t, batches, step)
		b, index := content(t, first, LogFile), content(t, first, IndexFile)
		copy(b[at*size:(at+count)*size], b[(at+shift)*size:])
		mustReplace(t, first, LogFile, b)
		for _, mode := range modes {
			mustReplace(t, first, IndexFile, index)
			if mode == "no index" {
				must(t, m.Remove(first.Path(IndexFile)))
			}
			for restarts := range 2 {
				s := open(t, m, 0, first.cfg)
				if mode == "crash" {
					_, err := s.Recover(func(Located) error { return nil }, batches*step, nil)
					must(t, err)
				}
				s.EnableQuarantine(batches * step)
				for c, done := new(ScrubCursor), mode != "scrub"; !done; {
					var err error
					done, err = s.ScrubPart(c, 100_000, nil)
					must(t, err)
				}
				for i := range batches {
					sl, err := s.Read(i*step, 1, s.Size(), WholeFirst)
					sl.Release()
					if (err != nil || sl.First().BaseOffset != i*step) && (!errors.Is(err, ErrCorrupt) || i < at-2 || i >= at+count+2) {
						t.Errorf("step %d, shift %d, %s, %d restarts: batch %d: got %+v, %v, quarantined %v", step, shift, mode, restarts, i, sl.First(), err, s.CorruptRanges())
						break
					}
				}
				must(t, s.Close())
			}
		}
	}
	const long = misplacedBytesMax/3000 + 50
	all := []string{"fetch", "scrub", "crash", "no index"}
	f(1, long+10, long, all...)
	f(3, long+10, long, all...)
	for _, shift := range []int64{-30, -7, -1, 1, 7, 30} {
		f(1, shift, 30, all...)
	}
	for _, shift := range []int64{-30, -7, 7, 30} {
		f(3, shift, 30, "fetch", "scrub", "crash")
	}
}

// An index from before a compaction has entries inside the gaps, which are real.
func TestStaleIndexCondemnsNoGap(t *testing.T) {
	first, m, size := coldSegment(t, 300, 1)
	b := content(t, first, LogFile)
	mustReplace(t, first, LogFile, slices.Concat(b[:20*size], b[60*size:100*size], b[101*size:]))
	mustReplace(t, first, IndexFile, content(t, first, IndexFile)[:100*offsetEntrySize]) // it ends within the log
	s := open(t, m, 0, first.cfg)
	s.EnableQuarantine(300)
	for _, offset := range []int64{0, 60, 101, 250} {
		must(t, readOne(s, offset))
	}
	_, err := s.Scrub(nil)
	if err != nil || len(s.CorruptRanges()) > 0 {
		t.Errorf("got %v, %v, want no corruption", s.CorruptRanges(), err)
	}
}
