package replica

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A replica that misses a tombstone or a transaction marker would serve deleted keys and aborted records forever. Two
// rules prevent that. No replica removes either while an assigned replica is out of sync (OutOfSync). And a replica
// copies its compacted log again if it was unassigned for a while or has to drop committed records (planRejoin).

// OutOfSync returns the assigned replicas of a partition that are not in its ISR. Compaction keeps tombstones and
// transaction markers while there are any. For a partition that the metadata does not assign to this broker, it returns
// this broker.
func (m *Manager) OutOfSync(id topic.Partition) []int32 {
	p, err := m.Partition(id)
	if err != nil {
		return []int32{m.o.NodeID}
	}
	s := p.State()
	return slices.DeleteFunc(slices.Clone(s.Replicas()), func(r int32) bool { return slices.Contains(s.ISR, r) })
}
