package replica

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// The partition has one replica and min.insync.replicas=2, and a reassignment adds the replicas 2 and 3.
func TestRequiredISRWithAddingReplicas(t *testing.T) {
	check := func(name string, known metadata.Partition, epoch int32, isr []int32, want int) {
		t.Helper()
		known.Replicas, known.AddingReplicas = []int32{1, 2, 3}, []int32{2, 3}
		s := PartitionState{PartitionEpoch: epoch, ISR: isr, assigned: &known}
		if got := s.RequiredISR(2); got != want {
			t.Errorf("%s: got %d, want %d", name, got, want)
		}
	}
	one, two := []int32{1}, []int32{1, 2}
	check("no copy has caught up", metadata.Partition{ISR: one}, 0, one, 1)
	check("the controller has accepted a copy", metadata.Partition{ISR: one}, 1, two, 1)
	check("Kafka's controller keeps a copy eligible", metadata.Partition{ISR: one, ELR: []int32{2}}, 0, one, 2)
	check("the metadata lacks a shrink", metadata.Partition{ISR: two}, 1, one, 2)
	check("the metadata lacks an expansion and a shrink", metadata.Partition{ISR: one}, 2, one, 2)
}
