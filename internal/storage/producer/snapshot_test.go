package producer

import (
	"slices"
	"testing"
)

// After a failed sync, each snapshot that still exists is marked as unsynced exactly once.
func TestRestoreUnsynced(t *testing.T) {
	s := Snapshots{Offsets: []int64{1, 2, 3}, unsynced: []int64{2, 3}}
	taken := s.TakeUnsynced(2)
	if !slices.Equal(taken, []int64{2}) || !slices.Equal(s.unsynced, []int64{3}) {
		t.Errorf("taken %v, left %v", taken, s.unsynced)
	}
	s.RestoreUnsynced([]int64{2, 3, 9})
	slices.Sort(s.unsynced)
	if !slices.Equal(s.unsynced, []int64{2, 3}) {
		t.Errorf("given back: %v", s.unsynced)
	}
}

func TestNewestSnapshotWithin(t *testing.T) {
	s := Snapshots{Offsets: []int64{10, 20, 30}}
	for bounds, want := range map[[2]int64]int64{{0, 29}: 20, {30, 30}: 30, {21, 29}: -1, {31, 99}: -1} {
		if got := s.Newest(bounds[0], bounds[1]); got != want {
			t.Errorf("%v: got %d, want %d", bounds, got, want)
		}
	}
}
