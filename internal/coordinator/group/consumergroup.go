package group

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// A consumerGroup is the membership of a group that uses the consumer protocol (KIP-848).
type consumerGroup struct {
	*consumer.Group
	epochGroup
	resolving    bool      // its regular expressions are being resolved
	resolveAfter time.Time // earliest time of the next resolution
}

func newConsumerGroup(id string) epochMembership { return &consumerGroup{Group: consumer.NewGroup(id)} }

// consumer returns the membership of a consumer group, or nil if g is nil or has another type.
func (g *group) consumer() *consumerGroup {
	if g == nil {
		return nil
	}
	c, _ := g.membership.(*consumerGroup)
	return c
}

func (*consumerGroup) kind() string { return typeConsumer }

func (c *consumerGroup) size() int { return c.Size() }

func (c *consumerGroup) tombstones() []coordinator.Record { return c.Tombstones() }

func (c *consumerGroup) isSubscribed(topic string) bool { return c.Subscribes(topic) }

func (c *consumerGroup) memberIDs() (ids []string) {
	for _, m := range c.Members() {
		ids = append(ids, m.ID)
	}
	return ids
}

func (c *consumerGroup) assignedPartitions(_ *metadata.Image, t *metadata.Topic) (count int32) {
	for _, m := range c.Members() {
		count = max(count, m.Target.PartitionCount(t.ID))
	}
	return count
}

func (c *consumerGroup) currentState() State {
	switch {
	case c.Size() == 0:
		return Empty
	case c.Epoch > c.TargetEpoch:
		return Assigning
	case !c.Reconciled():
		return Reconciling
	}
	return Stable
}

// A pendingChange is the uncommitted change that one step makes to a consumer group.
type pendingChange struct {
	*consumer.Change
	g        *group
	creates  bool // the group was not a consumer group before this change
	settings Settings
	by       statebudget.Creator
}

// beginChange starts a change, and makes g a consumer group if it is not one yet. The caller must write or undo the
// change.
func (s *Shard) beginChange(step *coordinator.Step, g *group) *pendingChange {
	change := &pendingChange{g: g, creates: g.consumer() == nil, settings: s.o.Settings(g.id)}
	if change.creates {
		g.membership = newConsumerGroup(g.id)
	}
	change.Change = g.consumer().Change(consumer.Inputs{NowMs: step.NowMs(), Image: s.o.Metadata(), Assignors: s.cfg.Assignors, Interval: change.settings.AssignmentInterval})
	return change
}

func (change *pendingChange) applied() appliedChange {
	return appliedChange{
		g: change.g, creates: change.creates, undoer: change.Change,
		records: change.Records, removed: change.Removed, epoch: change.g.consumer().Epoch, reason: change.Reason, by: change.by,
	}
}

func (s *Shard) writeChange(step *coordinator.Step, change *pendingChange, done writeCallback) {
	s.write(step, change.g.consumer(), change.applied(), done)
}

func (c *consumerGroup) activate(s *Shard, step *coordinator.Step, g *group) {
	session := s.o.Settings(g.id).SessionTimeout
	for _, m := range c.Members() {
		s.scheduleTimeouts(step, g, m, session)
	}
}

// scheduleTimeouts restarts a member's session timer, and starts its rebalance timer if it must revoke partitions. A
// classic member uses its own session timeout instead of session.
func (s *Shard) scheduleTimeouts(step *coordinator.Step, g *group, m *consumer.Member, session time.Duration) {
	switch rebalance := (timerKey{timerMemberRebalance, g.id, m.ID}); {
	case m.Classic != nil:
		session = m.Classic.SessionTimeout
	case m.State == consumer.Unrevoked:
		s.timers.SetIfAbsent(rebalance, step.Now.Add(m.RebalanceTimeout))
	default:
		s.timers.Cancel(rebalance)
	}
	s.restartSession(step, g, m.ID, session)
}

// timerDue fences a member whose session or rebalance timer has expired.
func (c *consumerGroup) timerDue(s *Shard, step *coordinator.Step, g *group, key timerKey) (converts bool) {
	m := c.Member(key.member) // nil if the member's join was undone, or its other timer has fenced it
	return m != nil && s.fence(step, g, timeoutReason(key), []*consumer.Member{m}, s.retryOnError(key))
}

// fence removes members from a consumer group, and reports whether this downgrades it to a classic group. The step must
// not have changed anything yet, because a downgrade may run it again exclusively.
func (s *Shard) fence(step *coordinator.Step, g *group, reason string, members []*consumer.Member, done writeCallback) (downgrades bool) {
	if s.mayDowngrade(g, members) && (!step.RequireExclusive() || s.downgrade(step, g, g.consumer().Epoch, reason, members, done)) {
		return true
	}
	change := s.beginChange(step, g)
	change.Fence(reason, members...)
	s.writeChange(step, change, done)
	return false
}
