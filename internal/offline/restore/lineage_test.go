package restore

import (
	"fmt"
	"testing"
)

func TestChain(t *testing.T) {
	// segment returns an upload of the offsets from start to end of a log with the epochs h.
	segment := func(start, end int64, h history) *upload {
		return &upload{Start: start, End: end, Epochs: h.within(start, end)}
	}
	first, clean, unclean := history{{}}, history{{}, {Epoch: 2, StartOffset: 25}}, history{{}, {Epoch: 2, StartOffset: 12}}
	for _, c := range []struct {
		name    string
		h       history
		start   int64
		uploads []*upload
		want    string
	}{
		{"overlap", clean, 0, []*upload{segment(0, 9, first), segment(5, 14, first), segment(10, 19, first), segment(15, 29, clean)}, "[0-9 of 0-9][10-19 of 10-19][20-29 of 15-29]"},
		{"duplicate", first, 0, []*upload{segment(0, 9, first), segment(0, 9, first)}, "[0-9 of 0-9]"},
		{"deleted records", first, 12, []*upload{segment(0, 9, first), segment(10, 19, first)}, "[12-19 of 10-19]"},
		{"all deleted", first, 10, []*upload{segment(0, 9, first)}, ""},
		{"discarded records", unclean, 0, []*upload{segment(0, 9, first), segment(10, 19, first), segment(10, 14, unclean), segment(20, 29, first)}, "[0-9 of 0-9][10-14 of 10-14]"},
		{"partly discarded", unclean, 0, []*upload{segment(0, 19, first), segment(12, 14, unclean)}, "[0-11 of 0-19][12-14 of 12-14]"},
		{"whole copy preferred", unclean, 0, []*upload{segment(0, 19, first), segment(0, 11, first), segment(12, 14, unclean)}, "[0-11 of 0-11][12-14 of 12-14]"},
		{"gap with discarded records", unclean, 0, []*upload{segment(0, 11, first), segment(15, 29, first), segment(20, 24, unclean)}, "[0-11 of 0-11][12-19 lost][20-24 of 20-24]"},
		{"first segment lost", first, 0, []*upload{segment(10, 19, first)}, "[0-9 lost][10-19 of 10-19]"},
	} {
		got := ""
		for _, l := range chain(c.uploads, newest(c.uploads), c.h, c.start) {
			if l.upload == nil {
				got += fmt.Sprintf("[%d-%d lost]", l.first, l.last)
			} else {
				got += fmt.Sprintf("[%d-%d of %d-%d]", l.first, l.last, l.Start, l.End)
			}
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
