package group

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// A SyncRequest is a SyncGroup request. It fetches the member's assignment; the leader's request also carries the
// assignments of all members. The shard retains its slices.
type SyncRequest struct {
	Group      string
	MemberID   string
	InstanceID *string
	Generation int32
	// ProtocolType and Protocol, if not nil, must match those of the group (version 5).
	ProtocolType *string
	Protocol     *string
	Assignments  map[string][]byte // by member ID
	By           statebudget.Creator
}

// A SyncResponse is a SyncGroup response. The shard owns Assignment, so the caller must not modify it.
type SyncResponse struct {
	Err          error
	ProtocolType string
	Protocol     string
	Assignment   []byte
}

// Sync handles a SyncGroup request. It replies immediately, or once the leader's assignment has been written.
func (s *Shard) Sync(step *coordinator.Step, r *SyncRequest, reply func(*SyncResponse)) {
	if g := s.groups[r.Group]; g != nil {
		g.sync(s, step, g, r, reply)
	} else {
		reply(&SyncResponse{Err: ErrUnknownMemberID})
	}
}

func (classicGroup) sync(s *Shard, step *coordinator.Step, g *group, r *SyncRequest, reply func(*SyncResponse)) {
	m, err := g.validateMember(r.MemberID, r.InstanceID)
	if err == nil {
		err = g.checkSync(r)
	}
	if err != nil {
		reply(&SyncResponse{Err: err})
		return
	}
	delete(g.pendingSyncMembers, m.id)
	if g.state == Stable {
		s.refreshSession(step, g, m)
		reply(g.syncResponse(m))
		// A static leader that has restarted watches only for the partitions that are added after its join.
		if m.id == g.leader && g.hasUnassigned(s.o.Metadata()) {
			s.prepareRebalance(step, g, "a subscribed partition is assigned to no member")
			s.recount(g)
		}
		return
	}
	m.respondToSync(&SyncResponse{Err: ErrRebalanceInProgress}) // fails an earlier request that the client has abandoned
	m.sync = reply
	if m.id != g.leader {
		return
	}
	if err := s.admitAssignments(g, r); err != nil {
		s.failSync(step, g, err)
		s.prepareRebalance(step, g, "the broker's memory has no room for the assignment")
		s.recount(g)
		return
	}
	s.assign(step, g, r.Assignments)
}

func (r *SyncRequest) expects(protocolType, protocol string) bool {
	return (r.ProtocolType == nil || *r.ProtocolType == protocolType) && (r.Protocol == nil || *r.Protocol == protocol)
}

// checkSync returns an error if the request does not match the group's generation, protocol or state.
func (g *group) checkSync(r *SyncRequest) error {
	switch {
	case r.Generation != g.generation:
		return ErrIllegalGeneration
	case g.state == PreparingRebalance: // first, because a member that joined before a downgrade names its own protocol
		return ErrRebalanceInProgress
	case !r.expects(g.protocolType, g.protocol):
		return ErrInconsistentGroupProtocol
	case g.state == Empty:
		return ErrUnknownMemberID
	}
	return nil
}

func (g *group) syncResponse(m *member) *SyncResponse {
	return &SyncResponse{ProtocolType: g.protocolType, Protocol: g.protocol, Assignment: m.assignment}
}

// assign writes the leader's assignment, and then sends it to the waiting members. Members that the leader omitted get
// an empty assignment.
func (s *Shard) assign(step *coordinator.Step, g *group, assignments map[string][]byte) {
	generation := g.generation
	step.Write([]coordinator.Record{g.record(assignments)}, func(step *coordinator.Step, _ int64, err error) {
		if g.state != CompletingRebalance || g.generation != generation {
			return // a new rebalance has begun and has already failed the waiting requests
		}
		defer s.recount(g)
		if err != nil {
			s.failSync(step, g, g.appendError(err))
			s.prepareRebalance(step, g, "the assignment could not be written")
			return
		}
		g.enter(Stable, step.NowMs())
		s.recordRebalanceEnd(step, g)
		for _, m := range g.members {
			m.assignment = orEmpty(assignments[m.id])
			if m.sync != nil {
				m.respondToSync(g.syncResponse(m))
				s.refreshSession(step, g, m)
			}
		}
	})
}

// failSync fails all waiting SyncGroup requests with err. The members keep their assignments, because cooperative ones
// still read those partitions.
func (s *Shard) failSync(step *coordinator.Step, g *group, err error) {
	for _, m := range g.members {
		if m.sync != nil {
			m.respondToSync(&SyncResponse{Err: err})
			s.refreshSession(step, g, m)
		}
	}
}

// syncDue removes the members that received the new generation but did not send SyncGroup in time.
func (s *Shard) syncDue(step *coordinator.Step, g *group) {
	if len(g.pendingSyncMembers) == 0 {
		return
	}
	s.log.Info("removing group members that did not send SyncGroup within the rebalance timeout", "group", g.id, "generation", g.generation, "members", len(g.pendingSyncMembers))
	for _, m := range slices.Clone(g.members) {
		if _, ok := g.pendingSyncMembers[m.id]; ok {
			s.dropMember(g, m)
		}
	}
	s.memberLeft(step, g, "members did not send SyncGroup within the rebalance timeout")
}

// assignments returns the current assignments by member ID.
func (g *group) assignments() map[string][]byte {
	all := make(map[string][]byte, len(g.members))
	for _, m := range g.members {
		all[m.id] = m.assignment
	}
	return all
}

func orEmpty(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}
