package metadata

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/uuid"
)

// ReplicaCounts summarizes the replicas that are assigned to one broker. An image updates them with each change, so
// that a caller need not visit all partitions to learn that none concerns it.
type ReplicaCounts struct {
	Replicas   int
	Leaders    int
	OutOfSync  int // see Partition.OutOfSync
	Leaderless int // their partition has no leader
	Lost       int // assigned to the directory uuid.Lost
}

// ReplicaCounts returns the counts of a broker, which need not be registered.
func (i *Image) ReplicaCounts(broker int32) ReplicaCounts { return i.counts[broker] }

// OutOfSync reports whether a broker has a replica that is not in the ISR, and that no reassignment is still adding.
func (p *Partition) OutOfSync(broker int32) bool {
	return !slices.Contains(p.ISR, broker) && slices.Contains(p.Replicas, broker) && !slices.Contains(p.AddingReplicas, broker)
}

// recount updates the counts for a topic that has changed from old to now. Either may be nil.
func (e *edit) recount(old, now *Topic) {
	var before, after []*Partition
	if old != nil {
		before = old.Partitions
	}
	if now != nil {
		after = now.Partitions
	}
	for n, p := range before {
		if n >= len(after) || after[n] != p {
			e.count(p, -1)
		}
	}
	for n, p := range after {
		if n >= len(before) || before[n] != p {
			e.count(p, 1)
		}
	}
}

// count adds a partition to the counts of its brokers if sign is 1, and subtracts it if sign is -1.
func (e *edit) count(p *Partition, sign int) {
	counts := writable(&e.img.counts, &e.owned.counts)
	for n, id := range p.Replicas {
		c := counts[id]
		c.Replicas += sign
		switch p.Leader {
		case id:
			c.Leaders += sign
		case NoLeader:
			c.Leaderless += sign
		}
		if p.OutOfSync(id) {
			c.OutOfSync += sign
		}
		if n < len(p.Directories) && p.Directories[n] == uuid.Lost {
			c.Lost += sign
		}
		counts[id] = c
		if c.Replicas == 0 {
			delete(counts, id)
		}
	}
}
