package replica

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// countElections updates the election counters. Only Apply calls it.
func (m *Manager) countElections(d *metadata.Delta) {
	if len(d.DeletedTopics) > 0 {
		maps.DeleteFunc(m.lastLogGone, func(p topic.Partition, _ bool) bool { return d.After.Partition(p) == nil })
	}
	for _, t := range d.ChangedTopics {
		for n, c := range t.Partitions() {
			if c.Old != nil {
				m.countElection(d.After, topic.Partition{Topic: t.New.Name, Partition: n}, c.Old, c.New)
			}
		}
	}
}

func (m *Manager) countElection(img *metadata.Image, id topic.Partition, before, after *metadata.Partition) {
	if after.Leader == metadata.NoLeader {
		if lastLeaderChangesDisk(before, after) {
			m.lastLogGone[id] = true
		}
		return
	}
	if after.Leader == before.Leader {
		return
	}
	m.events[LeaderElections].Add(1)
	wasComplete := slices.Contains(before.ISR, after.Leader) || slices.Contains(before.ELR, after.Leader)
	// Members of the ISR and the ELR have all committed records, so their election is clean.
	if !wasComplete && after.RecoveryState == metadata.Recovering {
		m.events[UncleanLeaderElections].Add(1)
		if m.lastLogGone[id] || mayLoseRecords(img, before, after) {
			m.events[LossyLeaderElections].Add(1)
		}
	}
	delete(m.lastLogGone, id)
}

// lastLeaderChangesDisk reports whether the last leader of an offline partition starts over in another log directory.
// It then takes part in the election, but no longer has the records that only it had.
func lastLeaderChangesDisk(before, after *metadata.Partition) bool {
	return slices.ContainsFunc(slices.Concat(before.ISR, before.LastKnownELR), func(id int32) bool {
		old, _ := before.Directory(id)
		now, _ := after.Directory(id)
		return old != now
	})
}

// mayLoseRecords reports whether an unclean election had to do without a replica, or has found that committed records
// are gone. Otherwise it has chosen the best of all logs, as it does after every crash of all replicas.
func mayLoseRecords(img *metadata.Image, before, after *metadata.Partition) bool {
	isAbsent := func(id int32) bool { return !img.Online(before, id) && id != after.Leader }
	return after.UsedOffsets > before.UsedOffsets || slices.ContainsFunc(before.Replicas, isAbsent)
}
