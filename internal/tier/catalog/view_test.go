package catalog

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestTransitions(t *testing.T) {
	const started, finished, deleting, deleted = remote.CopyStarted, remote.CopyFinished, remote.DeleteStarted, remote.DeleteFinished
	f := func(want remote.State, rejected bool, steps ...remote.State) {
		t.Helper()
		c, s := NewMemory(), segmentOf(1, 0, 9)
		must(t, c.Add(t.Context(), s))
		var err error
		for _, to := range steps {
			if to == started {
				err = c.Add(t.Context(), s)
			} else {
				err = c.Update(t.Context(), &s, to)
			}
		}
		v, got := viewOf(t, c, s.Partition), deleted
		for s := range v.All() {
			got = s.State
		}
		if _, found := v.Find(0, 5); got != want || errors.Is(err, ErrTransition) != rejected || found != (want == finished) {
			t.Errorf("%v: state %v, found %t, error %v", steps, got, found, err)
		}
	}
	f(started, false, started)
	f(finished, false, finished, finished)
	f(finished, false, finished, started) // a delayed retry
	f(deleting, false, deleting)
	f(deleted, false, finished, deleting, deleted, deleted, deleting)
	f(started, true, deleted)
	f(finished, true, finished, deleted)
	f(deleting, true, deleting, finished)
	f(deleted, true, deleting, deleted, finished)
}

func TestAddRejectsWhatStopsKafka(t *testing.T) {
	large, noEpoch := segmentOf(1, 0, 9), segmentOf(1, 0, 9)
	large.Size, noEpoch.Epochs = 1<<31, nil
	negative := segmentOf(1, 0, 9)
	negative.Size = -1
	for _, s := range []remote.Segment{large, negative, noEpoch, segmentOf(1, -1, 9), segmentOf(1, 5, 4), segmentOf(1, 0, 9, 2, 0, 1, 5)} {
		if NewMemory().Add(t.Context(), s) == nil {
			t.Errorf("accepted %#v", s)
		}
	}
}

// The old leader uploaded epoch 0 up to offset 99. An unclean election then ended that epoch at 79 (KAFKA-15241).
func TestUncleanElection(t *testing.T) {
	c, h := NewMemory(), LogEpochs{epochs(0, 0, 1, 80), 200}
	first, diverged, own := segmentOf(1, 0, 49), segmentOf(2, 50, 99), segmentOf(3, 80, 129, 1, 80)
	must(t, c.AddFinished(t.Context(), first, diverged))
	if v := viewOf(t, c, orders(0)); v.TieredEnd(h) != 79 || h.SharedEnd(&diverged) != 79 {
		t.Errorf("tiered end %d, shared end %d, want 79", v.TieredEnd(h), h.SharedEnd(&diverged))
	}
	must(t, c.AddFinished(t.Context(), own))
	v := viewOf(t, c, orders(0))
	var ids []uuid.UUID
	for s := range v.Lineage(h, 10) {
		ids = append(ids, s.ID)
	}
	if !slices.Equal(ids, []uuid.UUID{first.ID, diverged.ID, own.ID}) || v.TieredEnd(h) != 129 {
		t.Errorf("lineage %v, tiered end %d", ids, v.TieredEnd(h))
	}
	if s, _ := v.Find(1, 90); s.ID != own.ID {
		t.Errorf("found %v, want %v", s, own)
	}

	// Deleted segments lower the tiered end, but not the highest offset.
	must(t, c.Update(t.Context(), &own, remote.DeleteStarted))
	v = viewOf(t, c, orders(0))
	if highest, _ := v.Highest(1); highest != 129 || v.TieredEnd(h) != 79 {
		t.Errorf("highest offset %d, tiered end %d, want 129 and 79", highest, v.TieredEnd(h))
	}
}

func TestInLineage(t *testing.T) {
	h := LogEpochs{epochs(2, 10, 3, 20, 5, 30, 6, 30, 7, 40), 50}
	f := func(want bool, end int64, pairs ...int64) {
		t.Helper()
		if s := segmentOf(1, pairs[1], end, pairs...); h.InLineage(&s) != want {
			t.Errorf("epochs %v up to offset %d: got %t", pairs, end, !want)
		}
	}
	f(true, 19, 2, 10)
	f(true, 15, 2, 5)        // the log start is inside the segment
	f(true, 15, 1, 0, 2, 10) // and the cache has dropped the first epoch
	f(true, 35, 3, 25, 6, 30)
	f(true, 35, 3, 25, 4, 30, 6, 30)
	f(true, 49, 7, 45)
	f(false, 50, 7, 45)
	f(false, 20, 2, 10)
	f(false, 9, 1, 0)
	f(false, 25, 3, 15)
	f(false, 25, 2, 10, 3, 22)
	f(false, 35, 3, 25, 4, 28, 6, 30)
	f(false, 45, 8, 40)
}

// Lookups agree with a scan of all segments, while segments overlap, finish and go in random order. Earlier views do
// not change.
func TestViewsAgainstScan(t *testing.T) {
	const span = 20_000
	random, c, h := rand.New(rand.NewPCG(1, 2)), NewMemory(), LogEpochs{epochs(0, 0, 2, span/2), span}
	var all []remote.Segment
	var earlier *View
	var earlierSegments []remote.Segment
	for round := range 12 {
		for i := range 500 {
			if round < 6 {
				start := random.Int64N(span)
				s := segmentOf(round*500+i, start, start+random.Int64N(60), random.Int64N(3), start)
				s.MaxTimestamp, s.Custom = random.Int64N(1000), []byte("ab")[:i%3]
				must(t, c.Add(t.Context(), s))
				all = append(all, s)
			}
			for range 1 + round/6 {
				j := random.IntN(len(all))
				must(t, c.Update(t.Context(), &all[j], all[j].State+1))
				if all[j].State == remote.DeleteFinished {
					all = slices.Delete(all, j, j+1)
				}
			}
		}
		if earlier != nil && !reflect.DeepEqual(slices.Collect(earlier.All()), earlierSegments) {
			t.Fatal("an earlier view has changed")
		}
		v := viewOf(t, c, orders(0))
		earlier, earlierSegments = v, slices.Collect(v.All())
		slices.SortFunc(all, func(a, b remote.Segment) int { return newEntry(&a).compare(newEntry(&b)) })
		if !slices.EqualFunc(all, earlierSegments, func(a, b remote.Segment) bool { return a.ID == b.ID && a.State == b.State }) {
			t.Fatalf("round %d: wrong segments", round)
		}
		if finished, bytes := v.Finished(); finished+len(slices.Collect(v.Unfinished())) != len(all) || bytes != 100*int64(finished) {
			t.Fatalf("round %d: %d finished segments with %d bytes", round, finished, bytes)
		}
		for _, timestamp := range []int64{0, 900} {
			want, got, end := make([]bool, span), make([]bool, span), int64(-1)
			for _, s := range all {
				for o := s.Start; o <= h.SharedEnd(&s) && s.State == remote.CopyFinished; o++ {
					want[o], end = want[o] || s.MaxTimestamp >= timestamp, max(end, o)
				}
			}
			for s := range v.LineageSince(h, 0, timestamp) {
				for o := s.Start; o <= h.SharedEnd(&s); o++ {
					got[o] = true
				}
			}
			if !slices.Equal(got, want) || v.TieredEnd(h) != end {
				t.Fatalf("round %d, timestamp %d: the lineage covers other offsets, or the tiered end %d is not %d", round, timestamp, v.TieredEnd(h), end)
			}
		}
		for range 50 {
			offset := random.Int64N(span)
			has := func(s remote.Segment) bool {
				return s.State == remote.CopyFinished && s.Epochs[0].Epoch == 1 && s.Start <= offset && offset <= s.End
			}
			if s, found := v.Find(1, offset); found != slices.ContainsFunc(all, has) || found && !has(s) {
				t.Fatalf("round %d: offset %d: found %t, %v", round, offset, found, s)
			}
		}
	}
}
