package owner

import (
	"fmt"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

func TestPlaceCheck(t *testing.T) {
	var keys keyring
	// Each character of found is a sample, from the newest one with the timestamp 100 down: present (.), missing (x),
	// corrupt (c), encrypted (e), or encrypted with an unknown key (k).
	f := func(p place, found, want string) {
		t.Helper()
		name := fmt.Sprintf("%q in %+v", found, p)
		for i, c := range found {
			err := map[rune]error{'x': &remote.CorruptError{Err: remote.ErrMissing}, 'c': new(remote.CorruptError), 'k': remote.ErrNoKey}[c]
			p.samples = append(p.samples, sample{*segmentOf(int64(100 - i)), c == 'e' || c == 'k', err})
		}
		wantResult(t, name, p.check(keys), want)
	}
	f(place{}, "", "")
	f(place{expected: true}, "", "wrongPlace")
	f(place{expected: true, recorded: true}, "", "")
	f(place{expected: true}, ".c", "")

	f(place{}, ".x", "")
	f(place{}, "x..", "wrongPlace")
	f(place{}, ".xx", "wrongPlace")
	f(place{expected: true}, "..x", "wrongPlace")
	f(place{moved: true}, "..x", "")

	known := place{recorded: true, expected: true, newest: 100}
	f(known, "x..", "")
	f(known, "xx.", "")
	f(known, "xxx...", "")
	f(known, "xxx..", "wrongPlace")
	f(place{recorded: true, newest: 99}, "x..", "wrongPlace")
	f(place{recorded: true, newest: 100, moved: true}, "..x", "wrongPlace")

	f(known, ".e", "misconfigured")
	keys.Active.ID = "a"
	f(known, ".e", "")
	f(known, "ek", "wrongKey")
}

func TestChooseSamples(t *testing.T) {
	run(t, "of ten segments", func(t *testing.T, b *broker) {
		b.record(0, 1, 2, 3, 4, 5, 6, 7, 8)
		must(0, b.Catalog.Add(t.Context(), *segmentOf(9)))
		f := func(count int, accepted int64, want ...int64) {
			t.Helper()
			var got []int64
			for _, s := range chooseSamples(must(b.Catalog.Partitions()), count, accepted) {
				got = append(got, s.Start/10)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%d samples after %d: got %v, want %v", count, accepted, got, want)
			}
		}
		f(1, 0, 8, 0)
		f(4, 0, 8, 0, 3, 6)
		f(20, 5, 8, 6, 7)
		f(20, 8)
		for n := range int64(2) { // of two segments with one timestamp, the later one is the newer
			seg := segmentOf(10 + n)
			seg.EventTimestamp = 10
			must(0, b.Catalog.AddFinished(t.Context(), *seg))
		}
		f(1, 9, 11, 10)
		must(0, b.Catalog.AddFinished(t.Context(), *segmentOf(12)))
		f(1, 9, 12, 10) // and the earlier one is the older
	})
}

func TestReadSamples(t *testing.T) {
	f := func(name string, unreadable int64, needsNewest bool, want string) {
		run(t, name, func(t *testing.T, b *broker) {
			b.upload(1, 3)
			b.failOn(storetest.Get, segmentOf(unreadable).ID.String())
			list := []sample{{Segment: *segmentOf(3)}, {Segment: *segmentOf(2)}, {Segment: *segmentOf(1)}}
			wantResult(t, name, readSamples(t.Context(), b.Storage, list, needsNewest), want)
		})
	}
	f("a missing segment is no outage", 0, true, "")
	f("archived", 1, true, "")
	f("newest archived", 3, false, "")
	f("newest archived and needed", 3, true, "failure")
	f("neither readable nor listed", 2, false, "failure")
	if isOutage(remote.ErrNoKey) {
		t.Error("a missing key counts as an outage")
	}
}
