package group

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A classicGroup is the membership of a group that uses the classic protocol, or that only stores offsets. Its state is
// group.classic.
type classicGroup struct{ g *group }

func (classicGroup) kind() string { return typeClassic }

func (c classicGroup) currentState() State { return c.g.state }

func (c classicGroup) size() int { return len(c.g.members) }

func (c classicGroup) tombstones() []coordinator.Record {
	return []coordinator.Record{{Key: groupKey(c.g.id)}}
}

func (classicGroup) checkDelete() error { return nil }

func (classicGroup) activate(s *Shard, step *coordinator.Step, g *group) {
	for _, m := range g.members {
		s.refreshSession(step, g, m)
	}
	switch {
	case g.state == PreparingRebalance:
		s.prepareRebalance(step, g, "the group had not rebalanced since its downgrade")
	case len(g.members) > s.cfg.MaxSize:
		s.prepareRebalance(step, g, "the group was loaded with more members than group.max.size")
	}
}

func (classicGroup) timerDue(s *Shard, step *coordinator.Step, g *group, key timerKey) (converts bool) {
	switch key.kind {
	case timerJoin:
		s.joinDue(step, g)
	case timerSync:
		s.syncDue(step, g)
	case timerSession:
		s.sessionDue(step, g, key.member)
	}
	s.recount(g)
	return false
}

func (classicGroup) join(s *Shard, step *coordinator.Step, g *group, r *JoinRequest, reply func(*JoinResponse)) {
	s.joinClassic(step, g, r, reply)
}

// Heartbeat refreshes the session of a classic member. It returns ErrRebalanceInProgress if the member must rejoin.
func (s *Shard) Heartbeat(step *coordinator.Step, groupID, memberID string, instanceID *string, generation int32) error {
	if g := s.groups[groupID]; g != nil {
		return g.heartbeat(s, step, g, memberID, instanceID, generation)
	}
	return ErrUnknownMemberID
}

func (classicGroup) heartbeat(s *Shard, step *coordinator.Step, g *group, memberID string, instanceID *string, generation int32) error {
	m, err := g.validateMember(memberID, instanceID)
	switch {
	case err != nil:
		return err
	case g.generation != generation:
		return ErrIllegalGeneration
	case g.state == Empty:
		return ErrUnknownMemberID
	}
	s.refreshSession(step, g, m)
	if g.state == PreparingRebalance {
		return ErrRebalanceInProgress
	}
	return nil
}

func (classicGroup) storesOffsets() bool { return true }

func (classicGroup) checkFetch(*FetchRequest) error { return nil }

func (c classicGroup) knowsSubscriptions() bool { return c.g.isConsumer() }

// isSubscribed reports whether a member may be consuming the topic. It returns true if a consumer's subscription cannot
// be decoded, and false for protocol types other than "consumer".
func (c classicGroup) isSubscribed(topic string) bool {
	g := c.g
	if !g.isConsumer() {
		return false
	}
	for _, m := range g.members {
		topics, err := subscription(m.metadata(g.protocol))
		if err != nil || slices.Contains(topics, topic) {
			return true
		}
	}
	return false
}

func (c classicGroup) memberIDs() (ids []string) {
	for _, m := range c.g.members {
		ids = append(ids, m.id)
	}
	return ids
}

func (c classicGroup) assignedPartitions(img *metadata.Image, t *metadata.Topic) (count int32) {
	if !c.g.isConsumer() {
		return 0
	}
	for _, m := range c.g.members {
		if a, _, err := parseAssignment(m.assignment, img); err == nil {
			count = max(count, a.PartitionCount(t.ID))
		}
	}
	return count
}

// hasUnassigned reports whether the assignment of a group of consumers lacks a partition of a subscribed topic. It returns
// false if the members' bytes cannot be decoded.
func (g *group) hasUnassigned(img *metadata.Image) bool {
	if !g.isConsumer() {
		return false
	}
	var assigned consumer.Assignment
	subscribed := map[*metadata.Topic]bool{}
	for _, m := range g.members {
		topics, topicsErr := subscription(m.metadata(g.protocol))
		partitions, _, partitionsErr := parseAssignment(m.assignment, img)
		if topicsErr != nil || partitionsErr != nil {
			return false
		}
		assigned = append(assigned, partitions...)
		for _, name := range topics {
			subscribed[img.Topic(name)] = true
		}
	}
	assigned = assigned.Sorted()
	for t := range subscribed {
		if t != nil && !assigned.Covers(t.ID, len(t.Partitions)) {
			return true
		}
	}
	return false
}

// expiryBase starts the retention period of an empty group's offsets when the last member left. The period starts at
// the commit if the group has never had members, or if it is a stable group of consumers, whose unsubscribed topics can
// expire. Offsets do not expire while the group rebalances.
func (c classicGroup) expiryBase() (since func(*offset) age, ok bool) {
	switch g := c.g; {
	case g.isSimple():
		return sinceCommit, true
	case g.state == Empty && g.since >= 0:
		return func(o *offset) age { return age{g.since, o.expiresMs()} }, true
	case g.state == Empty, g.state == Stable && g.isConsumer():
		return sinceCommit, true
	}
	return nil, false
}
