package replica

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An ISR change that was queued behind a stalled disk must not restart the coordinator of a resigned partition.
func TestOlderChangeAfterResign(t *testing.T) {
	b, p, _ := led(t, testNode, 2, 3)
	var leading []bool
	b.o.OnChange = func(_ topic.Partition, s *PartitionState) { leading = append(leading, s.Leading) }
	b.Resign(p.ID(), p.TopicID(), p.State().LeaderEpoch)
	shrink := metadata.NewPartitionChangeRecord()
	shrink.TopicID, shrink.PartitionID, shrink.ISR = p.TopicID(), 0, []int32{testNode, 2}
	b.apply(shrink)
	if !slices.Equal(leading, []bool{false, false}) {
		t.Errorf("OnChange was told that the broker leads: %v, want twice false", leading)
	}
}

// A resignation from an older leader epoch does not undo a concurrent one from a newer epoch.
func TestConcurrentResign(t *testing.T) {
	const lastEpoch = 1_000_000
	b, p, _ := led(t, testNode, 2, 3)
	b.o.OnChange = func(topic.Partition, *PartitionState) {} // that of the testManager is not safe for concurrent use
	var epochs atomic.Int32
	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			for epoch := epochs.Add(1); epoch <= lastEpoch; epoch = epochs.Add(1) {
				b.Resign(p.ID(), p.TopicID(), epoch)
				if !p.resigned(&PartitionState{Leading: true, LeaderEpoch: epoch}) {
					t.Errorf("the broker may lead in epoch %d after it has resigned from it", epoch)
					return
				}
			}
		})
	}
	callers.Wait()
}
