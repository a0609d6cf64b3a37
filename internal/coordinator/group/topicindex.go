package group

// A topicIndex lists the groups of a shard that have committed offsets of each topic, so that the deletion of a topic
// need not visit the other groups. All changes to group.offsets go through the functions of this file.
type topicIndex map[string]map[*group]struct{}

func (x topicIndex) add(topic string, g *group) {
	if x[topic] == nil {
		x[topic] = make(map[*group]struct{})
	}
	x[topic][g] = struct{}{}
}

func (x topicIndex) remove(topic string, g *group) {
	delete(x[topic], g)
	if len(x[topic]) == 0 {
		delete(x, topic)
	}
}

// putOffset stores a copy of a committed offset.
func (s *Shard) putOffset(g *group, topic string, partition int32, v *offset) {
	g.hasMemberOffsets = g.hasMemberOffsets || v.isForMembers()
	if old := g.offsets.get(topic, partition); old != nil {
		s.resize(g, v.bytes()-old.bytes())
		*old = *v
		old.partition = partition
		return
	}
	topics := len(g.offsets)
	s.resize(g, g.offsets.put(topic, partition, new(*v)))
	if len(g.offsets) > topics {
		s.byTopic.add(topic, g)
	}
}

// mergeOffsets stores the offsets of a committed transaction.
func (s *Shard) mergeOffsets(g *group, pending offsets) {
	s.resize(g, g.offsets.merge(pending))
	for topic := range pending {
		s.byTopic.add(topic, g)
	}
}

// removeOffset applies a tombstone, which deletes the committed and the pending offsets of a partition.
func (s *Shard) removeOffset(g *group, topic string, partition int32) {
	s.resize(g, -g.offsets.remove(topic, partition))
	if g.offsets[topic] == nil {
		s.byTopic.remove(topic, g)
	}
	s.removePending(g, topic, partition)
	if g.offsets[topic] == nil && g.size() == 0 { // the group may be unused now
		s.recount(g)
	}
}

// unindexGroup removes a group from the index.
func (s *Shard) unindexGroup(g *group) {
	for topic := range g.offsets {
		s.byTopic.remove(topic, g)
	}
}
