package mirrorstate

import "testing"

func TestOnlyEpochsOfADrillAreDiscarded(t *testing.T) {
	s := &Topic{Undone: UndoneDrill{Ended: 1, FirstEpoch: 10_001, EndEpoch: 10_003, Partitions: 1}}
	f := func(name string, partition, leaderEpoch, lastEpoch int32, want bool) {
		t.Helper()
		if _, got := s.DiscardedFrom(partition, leaderEpoch, lastEpoch); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
	f("of the drill", 0, 10_005, 10_002, true)
	f("copied", 0, 10_005, 7, false)
	f("after a failover", 0, 10_005, 10_003, false)
	f("the source may have reached these epochs", 0, 15_001, 10_001, false)
	f("a later partition", 1, 10_005, 10_002, false)
}
