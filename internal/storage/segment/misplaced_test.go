package segment

import (
	"errors"
	"fmt"
	"testing"
)

// After a misdirected write, exactly the overwritten batches are unreadable, whichever operation comes first.
func TestMisdirectedWrite(t *testing.T) {
	const batches, at = 600, 200
	f := func(step, source, count, head, tail int64) {
		first, m, size := coldSegment(t, batches, step)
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
