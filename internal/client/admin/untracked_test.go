package admin

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestCoordinatorProbesCoverAllPartitions(t *testing.T) {
	f := func(probes int, partitions int32) {
		t.Helper()
		covered := map[int32]bool{}
		for _, id := range coordinatorProbes(probes) {
			covered[topic.PartitionFor(id, partitions)] = true
		}
		if len(covered) != int(partitions) {
			t.Errorf("%d probes cover %d of %d partitions", probes, len(covered), partitions)
		}
	}
	f(1, 1)
	f(50, 50)
	f(40_000, 40_000)
	f(hiddenCoordinatorsMax, 50)
	f(hiddenCoordinatorsMax, hiddenCoordinatorsMax)
}
