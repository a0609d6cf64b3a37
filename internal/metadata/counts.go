package metadata

import (
	"cmp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// ReplicaCounts summarizes the replicas that are assigned to one broker. An image updates them with each change, so
// that a caller need not visit all partitions to learn that none concerns it.
type ReplicaCounts struct {
	Replicas    int
	Leaders     int
	OutOfSync   int // see Partition.OutOfSync
	Leaderless  int // their partition has no leader
	Reassigning int // it leads them, and they are being reassigned
	Lost        int // assigned to the directory uuid.Lost
}

// ReplicaCounts returns the counts of a broker, which need not be registered.
func (i *Image) ReplicaCounts(broker int32) ReplicaCounts { return i.counts[broker] }

// OutOfSync reports whether a broker has a replica that is not in the ISR, and that no reassignment is still adding.
func (p *Partition) OutOfSync(broker int32) bool {
	return !slices.Contains(p.ISR, broker) && slices.Contains(p.Replicas, broker) && !slices.Contains(p.AddingReplicas, broker)
}

// LeaderCounts counts the partitions that need an election.
type LeaderCounts struct {
	Leaderless int
	Imbalanced int // their preferred replica does not lead; includes the leaderless ones
}

// LeaderCounts returns the counts over all topics.
func (i *Image) LeaderCounts() LeaderCounts { return i.leaders }

func (c LeaderCounts) plus(p *Partition, sign int) LeaderCounts {
	if p.Leader == NoLeader {
		c.Leaderless += sign
	}
	if len(p.Replicas) > 0 && p.Leader != p.Replicas[0] {
		c.Imbalanced += sign
	}
	return c
}

// recount updates the counts for a topic that has changed from old to now, and sets the summary of now. Either may be nil.
func (e *edit) recount(old, now *Topic) {
	var none, gone Topic
	old, now = cmp.Or(old, &none), cmp.Or(now, &gone)
	now.leaders, now.masks = old.leaders, old.masks
	moved := len(old.Partitions) != len(now.Partitions)
	for n, p := range old.Partitions {
		if n >= len(now.Partitions) || now.Partitions[n] != p {
			e.count(p, -1)
			now.leaders = now.leaders.plus(p, -1)
		}
	}
	for n, p := range now.Partitions {
		if n >= len(old.Partitions) || old.Partitions[n] != p {
			e.count(p, 1)
			now.leaders = now.leaders.plus(p, 1)
			moved = moved || old.masks[n] != p.mask()
		}
	}
	if moved {
		now.masks = make([]brokerMask, len(now.Partitions))
		for n, p := range now.Partitions {
			now.masks[n] = p.mask()
		}
	}
}

// count adds a partition to the counts of the image if sign is 1, and subtracts it if sign is -1.
func (e *edit) count(p *Partition, sign int) {
	e.img.leaders = e.img.leaders.plus(p, sign)
	e.countFollowers(p, sign)
	counts := writable(&e.img.counts, &e.owned.counts)
	for n, id := range p.Replicas {
		c := counts[id]
		c.Replicas += sign
		switch p.Leader {
		case id:
			c.Leaders += sign
			if p.Reassigning() {
				c.Reassigning += sign
			}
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

// Follows reports whether a broker is in the ISR of any partition that another broker leads.
func (i *Image) Follows(follower, leader int32) bool { return i.followers[leader][follower] > 0 }

func (e *edit) countFollowers(p *Partition, sign int) {
	all := writable(&e.img.followers, &e.owned.followers)
	counts := all[p.Leader]
	if !e.ownedFollowers[p.Leader] {
		all[p.Leader], e.ownedFollowers[p.Leader] = writable(&counts, new(false)), true
	}
	for _, id := range p.ISR {
		if id != p.Leader {
			counts[id] += int32(sign)
		}
	}
}
