package group

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
)

// replaceStatic assigns a new member ID to a static member that rejoined without one. If no rebalance is needed, the
// new ID is written to the log before the member receives it.
func (s *Shard) replaceStatic(step *coordinator.Step, g *group, m *member, id string, r *JoinRequest, reply func(*JoinResponse)) {
	before := *m
	oldLeader := g.leader
	m.respondToJoin(joinFailure(m.id, ErrFencedInstanceID))
	m.respondToSync(&SyncResponse{Err: ErrFencedInstanceID})
	s.timers.Cancel(timerKey{timerSession, g.id, m.id})
	g.rename(m, id)
	m.update(r)
	m.isNew = false
	s.refreshSession(step, g, m)
	if !s.keepsAssignment(g, m, &before) {
		m.join = reply
		s.rebalanceOrCompleteJoin(step, g, rebalanceReason(id, "rejoined as a static member", r.Reason))
		return
	}
	writeClassic(step, g, g.assignments(), func(step *coordinator.Step, err error) {
		defer s.recount(g)
		switch {
		case g.byID[id] != m: // the member was replaced again or removed
			reply(joinFailure(id, ErrUnknownMemberID))
		case err != nil:
			s.revertStatic(step, g, m, before)
			reply(joinFailure("", g.appendError(err)))
		case g.state != Stable:
			// A rebalance began during the write. Its assignment is written after this record, so the member takes part
			// in it like the others.
			s.awaitJoin(step, g, m, r, reply)
		default:
			s.scheduleLapse(step, g)
			reply(g.staticResponse(m, oldLeader, r.CanSkipAssignment))
		}
	})
}

// keepsAssignment reports whether a static member m, which was before until it restarted, can continue without a rebalance.
func (s *Shard) keepsAssignment(g *group, m, before *member) bool {
	if g.state != Stable || g.selectProtocol() != g.protocol {
		return false
	}
	if !g.isConsumer() {
		return true
	}
	oldTopics, _ := subscription(before.metadata(g.protocol))
	newTopics, _ := subscription(m.metadata(g.protocol))
	hasResubscribed := !slices.Equal(consumer.TopicSet(oldTopics), consumer.TopicSet(newTopics))
	// The old process may have owed a rebalance: the second round of a cooperative one, or one for new partitions.
	return !hasResubscribed && !g.hasUnassigned(s.o.Metadata())
}

// revertStatic restores a static member whose new ID could not be written.
func (s *Shard) revertStatic(step *coordinator.Step, g *group, m *member, before member) {
	s.timers.Cancel(timerKey{timerSession, g.id, m.id})
	g.rename(m, before.id)
	m.clientID, m.clientHost = before.clientID, before.clientHost
	m.sessionTimeout, m.rebalanceTimeout = before.sessionTimeout, before.rebalanceTimeout
	if g.state == Stable { // otherwise a member may have joined that shares only a new protocol with m
		m.protocols, m.mayLackProtocols = before.protocols, before.mayLackProtocols
	}
	s.refreshSession(step, g, m)
}

// staticResponse returns the join response for a static member that rejoins without a rebalance. A rejoining leader
// must not compute an assignment. If the client does not support SkipAssignment, the response names the old member ID
// as the leader instead.
func (g *group) staticResponse(m *member, oldLeader string, canSkip bool) *JoinResponse {
	r := g.joinResponse(m)
	if canSkip {
		r.SkipAssignment = m.id == g.leader
		return r
	}
	r.Leader, r.Members = oldLeader, nil
	return r
}
