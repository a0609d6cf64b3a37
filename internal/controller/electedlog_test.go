package controller

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestMissedLogStartNeedsACommonHistory(t *testing.T) {
	f := func(leader, startEpoch int32, want int64) {
		t.Helper()
		before := &metadata.Partition{Replicas: []int32{1, 2}, LeaderEpoch: 5, CleanEpochs: 3}
		r := metadata.NewPartitionChangeRecord()
		r.Leader = leader
		addComparison(r, before, &bestlog.Decision{Best: 1, Log: bestlog.Position{Epoch: 3, End: 90}, MissedStart: bestlog.LogStart{Offset: 50, Epoch: startEpoch}})
		if got := before.Merge(r).MissedLogStart(); got != want {
			t.Errorf("broker %d with the start of a log of epoch %d: got %d, want %d", leader, startEpoch, got, want)
		}
	}
	f(1, 3, 50)
	f(1, 2, 50)
	f(1, 1, 0) // epoch 2 began with an unclean election
	f(1, 4, 0)
	f(2, 3, 0) // another rule has chosen the leader
}
