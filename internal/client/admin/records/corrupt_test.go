package records

import (
	"encoding/binary"
	"testing"
)

// The simulated log has batches of ten offsets, and the given ranges are corrupt.
func TestFindCorrupt(t *testing.T) {
	type span struct{ from, end int64 }
	f := func(what string, at, end, first, next int64, probesMax int, corrupt ...span) {
		t.Helper()
		probes := 0
		gotFirst, gotNext, err := findCorrupt(at, end, func(at int64) (int64, bool, error) {
			probes++
			if at >= end {
				t.Errorf("%s: probed offset %d, the log ends at %d", what, at, end)
			}
			for _, d := range corrupt {
				if d.from <= at && at < d.end {
					return 0, false, nil
				}
			}
			return at/10*10 + 10, true, nil
		})
		if gotFirst != first || gotNext != next || err != nil {
			t.Errorf("%s: got [%d,%d), %v, want [%d,%d)", what, gotFirst, gotNext, err, first, next)
		}
		if probes > probesMax {
			t.Errorf("%s: probed %d times", what, probes)
		}
	}
	f("none", 0, 100, 100, 100, 10)
	f("empty", 5, 5, 5, 5, 0)
	f("one offset", 10, 100, 10, 11, 2, span{10, 11})
	f("one batch", 10, 100, 10, 20, 11, span{10, 20})
	f("readable batches come first", 10, 100, 40, 50, 14, span{40, 50})
	f("starts before the position", 15, 100, 15, 20, 6, span{10, 20})
	f("islands", 10, 100, 10, 11, 2, span{10, 11}, span{12, 13}, span{14, 90})
	f("up to the end", 10, 100, 10, 100, 100, span{10, 100})
	f("a thousand", 10, 5000, 10, 1010, 1001, span{10, 1010})
	f("long", 10, 1<<40, 10, 123_456_789, 1100, span{10, 123_456_789})
	f("long up to the end", 10, 1<<40, 10, 1<<40, 1100, span{10, 1 << 40})
	f("the whole offset range", 0, 1<<63-1, 0, 1<<63-2, 1200, span{0, 1<<63 - 2})
}

func TestOffsetAfter(t *testing.T) {
	batch := make([]byte, 70)
	binary.BigEndian.PutUint64(batch, 40)
	batch[16] = 2
	binary.BigEndian.PutUint32(batch[23:], 9)
	for _, c := range []struct {
		set  []byte
		want int64
	}{{nil, 0}, {batch[:10], 0}, {batch, 50}, {append(batch[:16:16], 1, 0), 41}} {
		if got := offsetAfter(c.set); got != c.want {
			t.Errorf("%d bytes: offset %d after the first batch, want %d", len(c.set), got, c.want)
		}
	}
}
