package replica

import (
	"slices"
	"testing"
)

// A leader has every nth partition of a topic, where n is the number of brokers.
func TestPartitionsOfOneLeaderUseAllFetchers(t *testing.T) {
	for _, count := range []int{2, 3, 4, 8} {
		for brokers := 2; brokers <= 9; brokers++ {
			fs := &fetchers{m: new(Manager)}
			fs.mu.perLeader = count
			partitions := make([]int, count)
			for n := range 16 * count {
				p := &Partition{topic: &Topic{Name: "t"}, index: int32(n * brokers)}
				partitions[fs.keyOf(p, new(PartitionState)).index]++
			}
			if slices.Min(partitions) < 12 || slices.Max(partitions) > 20 {
				t.Errorf("%d brokers: the fetchers have %v partitions, want about 16 each", brokers, partitions)
			}
		}
	}
}
