package tier

import (
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Uploading returns the ID of the segment that this broker is uploading for a partition, or the zero ID.
func (m *Manager) Uploading(id remote.Partition) uuid.UUID {
	m.mu.Lock()
	p := m.partitions[localID(id)]
	m.mu.Unlock()
	if p == nil {
		return uuid.Zero
	}
	if t := p.tenure.Load(); t != nil {
		if seg := t.get().uploading; seg != nil {
			return seg.ID
		}
	}
	return uuid.Zero
}

// TieredTopics returns the partition counts of the topics that have remote.storage.enable=true.
func (m *Manager) TieredTopics() map[uuid.UUID]int {
	img, counts := m.o.Cluster.Image(), map[uuid.UUID]int{}
	for t := range img.Topics() {
		if asksForTiering(img, t.Name) {
			counts[t.ID] = len(t.Partitions)
		}
	}
	return counts
}

// LackingEpochs returns the leader epochs that a leader's log has lost for its remote records, as far as segments have them.
func LackingEpochs(log *commitlog.Log, leaderEpoch int32, segments []remote.Segment) []checkpoint.EpochEntry {
	if !log.LacksRemoteEpochs() {
		return nil
	}
	known := checkpoint.EpochEntry{Epoch: leaderEpoch, StartOffset: log.Offsets().LocalStart()}
	if own := log.Epochs(); len(own) > 0 {
		known = own[0]
	}
	return epochsBefore(known, segments)
}
