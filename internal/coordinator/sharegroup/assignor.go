package sharegroup

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Assignor is the name of the only assignor for share groups.
const Assignor = "simple"

// targets returns the new target of each member. If all members have the same subscription, it balances the partitions
// of all topics together. Otherwise it balances each topic over its subscribers.
func (g *Group) targets(members []*Member, img *metadata.Image) []consumer.Assignment {
	all := g.assignable(img)
	if !slices.ContainsFunc(members, func(m *Member) bool { return !slices.Equal(m.Topics, members[0].Topics) }) {
		previous := make([]consumer.Assignment, len(members))
		for i, m := range members {
			previous[i] = m.Target
		}
		return spread(all, previous)
	}
	targets := make([]consumer.Assignment, len(members))
	for id, partitions := range all.Topics() {
		var subscribers []int
		var previous []consumer.Assignment
		name := img.TopicByID(id).Name
		for i, m := range members {
			if _, found := slices.BinarySearch(m.Topics, name); found {
				subscribers, previous = append(subscribers, i), append(previous, m.Target.OfTopic(id))
			}
		}
		for i, part := range spread(partitions, previous) {
			targets[subscribers[i]] = append(targets[subscribers[i]], part...)
		}
	}
	return targets
}

// spread distributes partitions over members, given their previous targets. Every partition gets the same number of
// members: the lowest with which each member gets a partition. The members' partition counts differ by at most one,
// and members keep their previous partitions as far as that allows.
func spread(partitions consumer.Assignment, previous []consumer.Assignment) []consumer.Assignment {
	targets := make([]consumer.Assignment, len(previous))
	if len(partitions) == 0 || len(targets) == 0 {
		return targets
	}
	sharing := (len(targets) + len(partitions) - 1) / len(partitions)
	quota, extra := sharing*len(partitions)/len(targets), sharing*len(partitions)%len(targets) // extra members get quota+1
	open := make(map[consumer.Partition]int, len(partitions))                                  // how many more members each partition takes
	for _, p := range partitions {
		open[p.Partition] = sharing
	}
	give := func(member int, p consumer.AssignedPartition) {
		targets[member] = append(targets[member], p)
		open[p.Partition]--
	}

	rest := slices.Clone(previous)
	keep := func(member, most int) {
		for ; len(rest[member]) > 0 && len(targets[member]) < most; rest[member] = rest[member][1:] {
			if p := rest[member][0]; open[p.Partition] > 0 {
				give(member, p)
			}
		}
	}
	var needy []int // members below the quota, in the order in which they get their next partition
	for member := range targets {
		keep(member, quota)
		if len(targets[member]) < quota {
			needy = append(needy, member)
		}
	}
	for member := 0; member < len(targets) && extra > 0; member++ {
		keep(member, quota+1)
		if len(targets[member]) > quota {
			extra--
		}
	}

	// If partitions are shared, the quota is 1. A needy member then has no partition, and cannot get one twice.
	next := 0
	for _, p := range partitions {
		for open[p.Partition] > 0 && len(needy) > 0 {
			member := needy[0]
			give(member, p)
			if len(targets[member]) < quota {
				needy = append(needy, member)
			}
			needy = needy[1:]
		}
		// Among the members that have exactly their quota, there is always one without p.
		for ; open[p.Partition] > 0; next = (next + 1) % len(targets) {
			if len(targets[next]) == quota && !slices.Contains(targets[next], p) {
				give(next, p)
			}
		}
	}
	for member := range targets {
		targets[member] = targets[member].Sorted()
	}
	return targets
}
