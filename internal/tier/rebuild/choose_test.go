package rebuild

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

func TestChoose(t *testing.T) {
	x := extent{catalog.LogEpochs{Epochs: []checkpoint.EpochEntry{{Epoch: 1, StartOffset: 10}, {Epoch: 3, StartOffset: 30}}, End: 40}, 10, 30, 3}
	s := func(epoch int32, start, end int64) *candidate {
		return &candidate{Start: start, End: end, Epochs: []checkpoint.EpochEntry{{Epoch: epoch, StartOffset: start}}}
	}
	rivals := func(a, b *candidate) { a.rivals, b.rivals = append(a.rivals, b), append(b.rivals, a) }
	f := func(want string, list ...*candidate) {
		t.Helper()
		x.place(list)
		conflicts, missing := x.choose(list)
		got := ""
		for _, c := range list {
			got += cmp.Or(c.skipped, "add") + " "
		}
		got += fmt.Sprint(len(conflicts), missing)
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f("deleted add add 0 []", s(1, 0, 4), s(1, 5, 19), s(1, 20, 29))
	f("add other-history 0 [{10 11} {20 29}]", s(1, 12, 19), s(2, 20, 29))
	f("add past-log-end past-log-end 0 []", s(1, 10, 29), s(3, 30, 45), s(3, 46, 50))

	// A segment whose end was discarded, and an unfinished upload, are added only as the last copy.
	f("add 0 []", s(1, 10, 35))
	f("add other-history 0 []", s(1, 10, 29), s(1, 10, 35))
	a := s(1, 10, 29)
	a.unfinished = true
	f("add 0 []", a)
	f("incomplete add 0 []", a, s(1, 10, 29))

	a, b := s(1, 10, 29), s(1, 10, 29)
	rivals(a, b)
	f("ambiguous ambiguous 1 [{10 29}]", a, b)
	a.skipped, b.skipped, b.trusted = "", "", true
	f("other-history add 0 []", a, b)

	// Only a and c lead to the local log.
	a, b, c := s(1, 10, 19), s(1, 10, 24), s(1, 20, 29)
	rivals(a, b)
	rivals(b, c)
	f("add other-history add 0 []", a, b, c)
}
