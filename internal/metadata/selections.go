package metadata

import (
	"iter"
	"slices"
)

// A Selection yields partitions as their topic and number, ordered by topic name and then by number. The selections of an
// Image use a summary in each Topic, so that they read few partitions that they do not yield.
type Selection = iter.Seq2[*Topic, int32]

// A brokerMask is a set of broker IDs that can have false members.
type brokerMask uint64

// maskOf uses a prime, because IDs often have a round distance.
func maskOf(ids ...int32) (m brokerMask) {
	for _, id := range ids {
		if id != NoLeader {
			m |= 1 << (uint32(id) % 61)
		}
	}
	return m
}

func (p *Partition) mask() brokerMask {
	return maskOf(p.Replicas...) | maskOf(p.ISR...) | maskOf(p.ELR...) | maskOf(p.Leader)
}

func (p *Partition) involves(broker int32) bool {
	return slices.Contains(p.Replicas, broker) || slices.Contains(p.ISR, broker) || slices.Contains(p.ELR, broker) || p.Leader == broker
}

// PartitionsOf selects the partitions in which a broker has a replica or any role.
func (i *Image) PartitionsOf(broker int32) Selection {
	return func(yield func(*Topic, int32) bool) {
		wanted := maskOf(broker)
		for _, name := range i.order.names(i.topics) {
			t := i.Topic(name)
			for n, mask := range t.masks {
				if mask&wanted != 0 && t.Partitions[n].involves(broker) && !yield(t, int32(n)) {
					return
				}
			}
		}
	}
}

// Leaderless selects the partitions that have no leader.
func (i *Image) Leaderless() Selection {
	return i.counted(func(c LeaderCounts) bool { return c.Leaderless > 0 })
}

// Imbalanced selects the partitions that their preferred replica does not lead.
func (i *Image) Imbalanced() Selection {
	return i.counted(func(c LeaderCounts) bool { return c.Imbalanced > 0 })
}

// counted selects the partitions that are part of one of the LeaderCounts.
func (i *Image) counted(has func(LeaderCounts) bool) Selection {
	return func(yield func(*Topic, int32) bool) {
		if !has(i.leaders) {
			return
		}
		for _, name := range i.order.names(i.topics) {
			t := i.Topic(name)
			if !has(t.leaders) {
				continue
			}
			for n, p := range t.Partitions {
				if has(LeaderCounts{}.plus(p, 1)) && !yield(t, int32(n)) {
					return
				}
			}
		}
	}
}

// PartitionsIn selects all partitions of the topics with some sorted names. It skips unknown names.
func (i *Image) PartitionsIn(names ...string) Selection {
	return func(yield func(*Topic, int32) bool) {
		for _, name := range names {
			t := i.Topic(name)
			for n := 0; t != nil && n < len(t.Partitions); n++ {
				if !yield(t, int32(n)) {
					return
				}
			}
		}
	}
}
