package commitlog

import (
	"errors"
	"fmt"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// A sealed segment of a compacted log is truncated between two batches, which looks like the result of compaction. If
// its indexes or its size at the last shutdown show the loss, reads of those offsets fail after every restart, unless they
// are above the recovery point. All other offsets are served.
func TestSealedEndIsLost(t *testing.T) {
	const batches, cut = 8, 5
	type setting struct {
		name         string
		clean, state bool
		point        int64
	}
	settings := []setting{
		{"clean, and its sizes are known", true, true, 2*batches + 1},
		{"clean", true, false, 2*batches + 1},
		{"crash, and all is recovered", false, false, 0},
		{"crash, and the next segment is recovered", false, false, batches},
		{"crash, and the last segment is recovered", false, false, 2 * batches},
	}
	f := func(name string, s setting, harm func(t *testing.T, mem *vfs.Mem, size int64), lost bool) {
		t.Run(name+"/"+s.name, func(t *testing.T) {
			mem := vfs.NewMem()
			o := testOptions(mem)
			o.Config.IndexIntervalBytes, o.Config.Compact = 100, true
			l := openLog(t, o)
			for i := range int64(2*batches + 1) {
				mustAppend(t, l, spec{size: 50, timestamp: testTime.UnixMilli() + i}.build(t))
				if i%batches == batches-1 {
					must(t, l.Roll())
				}
			}
			size := l.Offsets().segments[0].Size() / batches
			must(t, l.Close())
			if s.state {
				var err error
				o.CleanState, err = l.CleanState()
				must(t, err)
			}
			o.Clean, o.RecoveryPoint, o.HighWatermark = s.clean, s.point, 2*batches+1
			harm(t, mem, size)
			end := int64(2*batches + 1)
			if lost && s.point == 0 { // the segment had not been synced
				l := openLog(t, o)
				l.SetHighWatermark(end)
				wantCut(t, l, cut, batches, false)
				wantPendingGaps(t, l, cut, batches)
				return
			}
			for starts := range 4 {
				l, err := Open(o)
				must(t, err)
				l.SetHighWatermark(end)
				if got := l.Offsets().End; got != end {
					t.Fatalf("restart %d: the log ends at %d, want %d", starts, got, end)
				}
				wantCut(t, l, cut, batches, lost)
				o, end = useAndStopOpen(t, o, l, starts%2 == 0), end+1
			}
		})
	}
	between := func(t *testing.T, mem *vfs.Mem, size int64) { cutFile(t, mem, logName(0), cut*size) }
	for _, s := range settings {
		f("nothing", s, func(*testing.T, *vfs.Mem, int64) {}, false)
		f("cut", s, between, true)
		for _, kind := range []string{indexName(0), timeName(0)} {
			f("cut, without "+kind, s, func(t *testing.T, mem *vfs.Mem, size int64) {
				between(t, mem, size)
				removeAll(t, mem, kind)
			}, true)
		}
		f("cut, without indexes", s, func(t *testing.T, mem *vfs.Mem, size int64) {
			between(t, mem, size)
			removeAll(t, mem, indexName(0), timeName(0))
		}, s.state)
	}
}

// wantCut reads all offsets of a log in which [from, to) may be missing, either lost or as if compacted.
func wantCut(t *testing.T, l *Log, from, to int64, lost bool) {
	t.Helper()
	whole := !lost && l.Offsets().segments[0].CorruptRanges() == nil
	for offset := range l.Offsets().End {
		r, err := l.Read(offset, 1000, ReadUncommitted, segment.WholeFirst)
		first := r.Slice.First().BaseOffset
		r.Slice.Release()
		switch in := offset >= from && offset < to; {
		case in && lost:
			if !errors.Is(err, record.ErrCorrupt) {
				t.Fatalf("offset %d is lost: got a batch at %d, %v", offset, first, err)
			}
		case in && whole:
			if err != nil || first != offset && first != to {
				t.Fatalf("offset %d: got a batch at %d, %v", offset, first, err)
			}
		case err != nil || first != offset:
			t.Fatalf("offset %d: got a batch at %d, %v", offset, first, fmt.Sprint(err, l.Quarantine()))
		}
	}
}
