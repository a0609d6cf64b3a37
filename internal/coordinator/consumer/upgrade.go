package consumer

// A ClassicMember is a member of a classic group that becomes a consumer group. It may be reading any partition of
// Assigned and Reported, because a cooperative member keeps a partition until it has seen an assignment without it.
type ClassicMember struct {
	ID string
	*Metadata
	Assigned Assignment // its part of the last assignment that was written
	Reported Assignment // the owned partitions of its last JoinGroup
}

// AddClassicMembers fills a new group with the members of a classic group, whose generation becomes their epoch. Each
// member holds what it may be reading. The caller must continue with Heartbeat, which computes a new target: the last
// assignment may lack partitions, or precede a change of the members or the topics.
//
// Kafka does not load a log in which two members hold a partition. An assignment therefore takes precedence over a
// report, and an earlier member over a later one.
func (c *Change) AddClassicMembers(generation int32, members []ClassicMember) {
	taken := map[Partition]bool{}
	take := func(wanted Assignment) (free Assignment) {
		for _, p := range wanted {
			if !taken[p.Partition] {
				free = append(free, p)
			}
			taken[p.Partition] = true
		}
		return free
	}

	targets := make([]Assignment, len(members))
	for i, m := range members {
		targets[i] = take(m.Assigned)
	}
	for i, m := range members {
		current := Current{
			Epoch:         generation,
			PreviousEpoch: generation,
			Assigned:      targets[i].WithEpoch(generation),
			Revoking:      take(m.Reported).WithEpoch(generation),
		}
		if len(current.Revoking) > 0 {
			current.State = Unrevoked
		}
		c.add(&Member{m.ID, m.Metadata, targets[i], current})
	}
	c.setEpoch(generation, c.g.hashTopics(c.in.Image))
	c.setTargetEpoch(0)
	c.due = "the group was upgraded to the consumer protocol"
}

// MayLackProtocols reports whether a classic member may support more protocols than the group knows. The record of a
// classic group has only the selected one, which a converted member keeps until it has rejoined.
func (g *Group) MayLackProtocols(m *Member) bool {
	isAsConverted := m.Epoch == m.PreviousEpoch && m.Epoch < g.TargetEpoch
	return m.Classic != nil && len(m.Classic.Protocols) == 1 && isAsConverted
}
