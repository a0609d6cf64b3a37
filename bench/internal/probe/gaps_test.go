package probe

import (
	"testing"
	"time"
)

// The events of one partition do not hide the gap of another.
func TestGaps(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	g := NewGaps(2)
	g.Mark(0, at(100))
	if g.AllAfter(at(99)) {
		t.Error("AllAfter is true although partition 1 has had no event")
	}
	g.Mark(1, at(100))
	for s := range int64(9) {
		g.Mark(0, at(101+s))
	}
	if got := g.Take(); got != time.Second || g.AllAfter(at(100)) {
		t.Errorf("while the gap of partition 1 is open: longest gap %v, AllAfter %v", got, g.AllAfter(at(100)))
	}
	g.Mark(1, at(107))
	if got := g.Take(); got != 7*time.Second || !g.AllAfter(at(106)) {
		t.Errorf("after the gap of partition 1: longest gap %v, AllAfter %v", got, g.AllAfter(at(106)))
	}
	if got := g.Take(); got != 0 {
		t.Errorf("the second Take returned %v", got)
	}
}
