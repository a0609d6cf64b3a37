package group

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
)

// rebalancesKept is the number of recent rebalances that a group keeps in memory. They are not written to the log.
const rebalancesKept = 8

// A Rebalance records when and why a group started to rebalance.
type Rebalance struct {
	Began  time.Time `json:"began"`
	Ended  time.Time `json:"ended,omitzero"` // when the group next became Stable or Empty
	Epoch  int32     `json:"epoch"`          // the group epoch or generation that it leads to
	Reason string    `json:"reason"`
}

// A BlockingMember is a member that a rebalance is waiting for.
type BlockingMember struct {
	Member     string    `json:"member"`
	ClientID   string    `json:"clientId"`
	ClientHost string    `json:"clientHost"`
	Why        string    `json:"why"`
	Until      time.Time `json:"until,omitzero"` // when the member is removed unless it responds
}

// An Explanation describes why a group is rebalancing, and which members it is waiting for.
type Explanation struct {
	Group      string           `json:"group"`
	Type       string           `json:"type"`
	State      string           `json:"state"`
	Members    int              `json:"members"`
	Now        time.Time        `json:"now"`
	Waits      string           `json:"waits,omitempty"` // what the group is waiting for, other than members
	Holdups    []BlockingMember `json:"holdups"`
	Rebalances []Rebalance      `json:"rebalances"` // the most recent ones since this broker loaded the group

	// Topics are those that Waits may name after its first colon.
	Topics []string `json:"topics,omitempty"`
}

// rebalanceReason formats the reason for a rebalance from a member's action and the reason that its client gave, if
// any.
func rebalanceReason(id, action, why string) string {
	if why == "" {
		return "member " + id + " " + action
	}
	return fmt.Sprintf("member %s %s: %.255q", id, action, why)
}

func (s *Shard) recordRebalanceStart(step *coordinator.Step, g *group, epoch int32, reason string) {
	reason = fmt.Sprintf("%.400s", reason)
	s.log.Info("group started a rebalance", "group", g.id, "epoch", epoch, "reason", reason)
	s.scheduleTakeover(step, g)
	g.rebalanceCount++
	if n := len(g.rebalances); n == rebalancesKept || n > 0 && s.isFull() { // no request is rejected for this list, so it must not grow then
		g.rebalances = slices.Delete(g.rebalances, 0, 1)
	}
	g.rebalances = append(g.rebalances, Rebalance{Began: step.Now, Epoch: epoch, Reason: reason})
	g.rebalanceStart = cmp.Or(g.rebalanceStart, step.Now)
}

func (s *Shard) recordRebalanceEnd(step *coordinator.Step, g *group) {
	s.scheduleTakeover(step, g)
	s.scheduleLapse(step, g)
	if g.rebalanceStart.IsZero() {
		return
	}
	s.o.rebalanceTimes.Observe(step.Now.Sub(g.rebalanceStart))
	g.rebalanceStart = time.Time{}
	for i := range g.rebalances {
		g.rebalances[i].Ended = cmp.Or(g.rebalances[i].Ended, step.Now)
	}
}

// Explain returns the rebalance status and history of a group of any type.
func (c *Coordinator) Explain(ctx context.Context, group string) (*Explanation, error) {
	e, err := readGroup(ctx, c, group, func(s *Shard, step *coordinator.Step) *Explanation { return s.explain(step, group) })
	if err == nil && e == nil {
		err = ErrGroupIDNotFound
	}
	return e, err
}

func (s *Shard) explain(step *coordinator.Step, id string) *Explanation {
	g := s.groups[id]
	if g == nil {
		return nil
	}
	e := &Explanation{Group: id, Type: g.kind(), State: g.currentState().String(), Members: g.size(), Now: step.Now, Rebalances: slices.Clone(g.rebalances)}
	g.explain(s, g, e)
	return e
}

func (classicGroup) explain(s *Shard, g *group, e *Explanation) {
	if g.initial.active {
		e.Waits = "more members to join (group.initial.rebalance.delay.ms)"
	}
	e.Holdups = s.blockingClassicMembers(g)
}

func (c *consumerGroup) explain(s *Shard, g *group, e *Explanation) {
	if c.currentState() == Assigning {
		e.Waits = "the first heartbeat after consumer.assignment.interval.ms, which computes the next assignment"
	}
	e.Holdups = s.blockingConsumerMembers(g)
}

func (s *Shard) blockingClassicMembers(g *group) (list []BlockingMember) {
	until := func(id string) time.Time {
		return s.timers.First(timerKey{timerSession, g.id, id}, timerKey{kind: timerJoin, group: g.id}, timerKey{kind: timerSync, group: g.id})
	}
	for _, m := range g.members {
		switch {
		case g.state == PreparingRebalance && m.join == nil:
			list = append(list, BlockingMember{m.id, m.clientID, m.clientHost, "has not rejoined", until(m.id)})
		case g.state == CompletingRebalance && m.id == g.leader:
			list = append(list, BlockingMember{m.id, m.clientID, m.clientHost, "is the leader and has not sent the assignment", until(m.id)})
		}
	}
	if g.state == PreparingRebalance {
		for _, id := range slices.Sorted(maps.Keys(g.pendingJoinMembers)) {
			list = append(list, BlockingMember{Member: id, Why: "received a member ID and has not rejoined with it", Until: until(id)})
		}
	}
	return list
}

func (s *Shard) blockingConsumerMembers(g *group) (list []BlockingMember) {
	for _, m := range g.consumer().Members() {
		why := "has not sent a heartbeat to receive its new assignment"
		switch {
		case !g.consumer().CanProgress(m):
			continue
		case m.Epoch == consumer.EpochStaticLeave:
			why = fmt.Sprintf("left temporarily; %d partitions are reserved for instance %s", len(m.Assigned), orBlank(m.InstanceID))
		case m.State == consumer.Unrevoked:
			why = fmt.Sprintf("has not revoked %d partitions", len(m.Revoking))
		}
		until := s.timers.First(timerKey{timerMemberSession, g.id, m.ID}, timerKey{timerMemberRebalance, g.id, m.ID})
		list = append(list, BlockingMember{m.ID, m.ClientID, m.ClientHost, why, until})
	}
	return list
}
