package group

import (
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A JoinRequest is a JoinGroup request. The shard retains its slices.
type JoinRequest struct {
	Group      string
	MemberID   string // empty on the first join
	InstanceID *string
	ClientID   string
	ClientHost string
	Principal  security.Principal

	SessionTimeout   time.Duration
	RebalanceTimeout time.Duration
	ProtocolType     string
	Protocols        []Protocol
	Reason           string // why the client joins (KIP-800)

	// NeedKnownID is set from version 4 on: a new dynamic member first receives its ID with MEMBER_ID_REQUIRED, and
	// must rejoin.
	NeedKnownID bool
	// CanSkipAssignment is set from version 9 on: the client understands JoinResponse.SkipAssignment.
	CanSkipAssignment bool
}

// A JoinResponse is a JoinGroup response. It tells a member the new generation, and gives the leader the list of
// members.
type JoinResponse struct {
	Err            error
	Generation     int32 // -1 if Err is set
	ProtocolType   string
	Protocol       string
	Leader         string
	MemberID       string
	SkipAssignment bool
	Members        []JoinMember // for the leader only
}

// A JoinMember describes one member to the group leader.
type JoinMember struct {
	ID         string
	InstanceID *string
	Metadata   []byte
}

func joinFailure(memberID string, err error) *JoinResponse {
	return &JoinResponse{Err: err, Generation: -1, MemberID: memberID}
}

// Join handles a JoinGroup request. It replies immediately, or when the join phase is complete.
func (s *Shard) Join(step *coordinator.Step, r *JoinRequest, reply func(*JoinResponse)) {
	switch g := s.groups[r.Group]; {
	case r.SessionTimeout < s.cfg.MinSessionTimeout || r.SessionTimeout > s.cfg.MaxSessionTimeout:
		reply(joinFailure(r.MemberID, ErrInvalidSessionTimeout))
	case tooLong(r.MemberID, orBlank(r.InstanceID), r.ProtocolType), slices.ContainsFunc(r.Protocols, func(p Protocol) bool { return tooLong(p.Name) }):
		reply(joinFailure("", ErrInvalidRequest))
	case g == nil:
		s.joinClassic(step, nil, r, reply)
	default:
		g.join(s, step, g, r, reply)
	}
}

// joinClassic handles JoinGroup for a classic group. g is nil if the group does not exist.
func (s *Shard) joinClassic(step *coordinator.Step, g *group, r *JoinRequest, reply func(*JoinResponse)) {
	switch {
	case g == nil && r.MemberID != "":
		reply(joinFailure(r.MemberID, ErrUnknownMemberID))
		return
	case g == nil && !s.makeRoom(1):
		reply(joinFailure("", ErrTooManyGroups))
		return
	case g != nil && !s.hasRoom(g, r.MemberID):
		s.dropExcessMember(step, g, r.MemberID)
		s.recount(g)
		reply(joinFailure("", ErrGroupMaxSizeReached))
		return
	}
	if err := s.checkProtocols(step, g, r); err != nil {
		reply(joinFailure(r.MemberID, err))
		return
	}
	if err := s.admitJoin(g, r); err != nil {
		reply(joinFailure(r.MemberID, err))
		return
	}
	if r.MemberID == "" {
		g = s.openGroup(step, g, r.Group)
		s.joinNew(step, g, r, reply)
	} else {
		s.joinAgain(step, g, r, reply)
	}
	s.recount(g)
}

// checkProtocols returns an error unless a join has the group's protocol type, and a protocol that all members support.
// g is nil if the group does not exist.
func (s *Shard) checkProtocols(step *coordinator.Step, g *group, r *JoinRequest) error {
	switch {
	case r.ProtocolType == "" || len(r.Protocols) == 0:
		return ErrInconsistentGroupProtocol
	case g == nil || len(g.members) == 0:
		return nil
	case r.ProtocolType != g.protocolType:
		return ErrInconsistentGroupProtocol
	}

	var replaced *member
	if r.MemberID == "" && r.InstanceID != nil {
		replaced = g.static[*r.InstanceID]
	}
	mayBeShared := false
	for _, p := range r.Protocols {
		lacks := func(m *member) bool { return m != replaced && !m.supports(p.Name) }
		if !slices.ContainsFunc(g.members, lacks) {
			return nil
		}
		surelyLacks := func(m *member) bool { return lacks(m) && !m.mayLackProtocols }
		mayBeShared = mayBeShared || !slices.ContainsFunc(g.members, surelyLacks)
	}
	if !mayBeShared {
		return ErrInconsistentGroupProtocol
	}

	// One rebalance makes the loaded members list their protocols. A static member that misses it expires.
	if g.state == Stable && g.hasLoadedGeneration {
		s.prepareRebalance(step, g, "a client asks to join with another protocol")
		s.recount(g)
	}
	return errProtocolsUnknown
}

// hasRoom reports whether group.max.size allows the member to join. In PreparingRebalance, only the members that have
// rejoined count, so the first ones to rejoin are kept.
func (s *Shard) hasRoom(g *group, memberID string) bool {
	m := g.byID[memberID]
	switch g.state {
	case PreparingRebalance:
		return m != nil && m.join != nil || g.countJoining() < s.cfg.MaxSize
	case CompletingRebalance, Stable:
		return m != nil || len(g.members) < s.cfg.MaxSize
	default:
		return true
	}
}

// dropExcessMember removes a member for which the next generation has no room.
func (s *Shard) dropExcessMember(step *coordinator.Step, g *group, memberID string) {
	if m := g.byID[memberID]; m != nil {
		s.dropMember(g, m)
	}
	s.removePendingJoinMember(g, memberID)
	s.completeJoinIfReady(step, g)
}

// openGroup returns g if it is not nil. Otherwise it creates an empty group and writes its record.
func (s *Shard) openGroup(step *coordinator.Step, g *group, id string) *group {
	if g != nil {
		return g
	}
	g = s.groupFor(id)
	g.enter(Empty, step.NowMs())
	writeClassic(step, g, nil, func(_ *coordinator.Step, err error) {
		if err != nil {
			s.abandon(g, g.appendError(err))
		}
	})
	return g
}

// abandon fails the waiting joins of a new group whose first record could not be written, and removes the group.
func (s *Shard) abandon(g *group, err error) {
	for _, m := range g.members {
		m.respondToJoin(joinFailure("", err))
	}
	s.endClassic(g)
	s.recount(g)
	s.removeIfUnused(g)
}

// joinNew handles a join without a member ID.
func (s *Shard) joinNew(step *coordinator.Step, g *group, r *JoinRequest, reply func(*JoinResponse)) {
	if r.InstanceID == nil {
		id := s.newMemberID(r.ClientID)
		if r.NeedKnownID {
			g.addPendingJoin(id)
			s.timers.Set(timerKey{timerSession, g.id, id}, step.Now.Add(r.SessionTimeout))
			reply(joinFailure(id, ErrMemberIDRequired))
			return
		}
		s.addMember(step, g, id, r, reply)
		return
	}
	id := s.newMemberID(*r.InstanceID)
	if m := g.static[*r.InstanceID]; m != nil {
		s.replaceStatic(step, g, m, id, r, reply)
		return
	}
	s.addMember(step, g, id, r, reply)
}

// joinAgain handles a join with a member ID, which is either pending or that of an existing member.
func (s *Shard) joinAgain(step *coordinator.Step, g *group, r *JoinRequest, reply func(*JoinResponse)) {
	if _, ok := g.pendingJoinMembers[r.MemberID]; ok && r.InstanceID == nil {
		s.addMember(step, g, r.MemberID, r, reply)
		return
	}
	m, err := g.validateMember(r.MemberID, r.InstanceID)
	if err != nil {
		reply(joinFailure(r.MemberID, err))
		return
	}
	// A member that retries a join after a lost response gets the same response again. A leader that has sent its
	// assignment requests a rebalance instead, because it would compute a second one for the generation.
	_, owesSync := g.pendingSyncMembers[m.id]
	hasAssigned := g.leader == m.id && (g.state == Stable || !owesSync)
	hasGeneration := g.state == CompletingRebalance || g.state == Stable
	if hasGeneration && !hasAssigned && equalProtocols(m.protocols, r.Protocols) {
		s.refreshSession(step, g, m)
		reply(g.joinResponse(m))
		return
	}
	m.update(r)
	s.awaitJoin(step, g, m, r, reply)
}

// addMember makes the sender of r a member that waits for the next generation.
func (s *Shard) addMember(step *coordinator.Step, g *group, id string, r *JoinRequest, reply func(*JoinResponse)) {
	m := &member{id: id, instanceID: r.InstanceID, isNew: true, assignment: []byte{}}
	m.update(r)
	if len(g.members) == 0 {
		g.protocolType = r.ProtocolType
	}
	g.add(m)
	if g.initial.active && g.generation == 0 {
		g.initial.joined = true
	}
	m.join = reply
	s.timers.Set(timerKey{timerSession, g.id, id}, step.Now.Add(newMemberTimeout))
	s.rebalanceOrCompleteJoin(step, g, rebalanceReason(id, "joined", r.Reason))
}

// awaitJoin makes an existing member wait for the next generation. If an earlier join of the member is still waiting,
// the client has abandoned it, so it fails.
func (s *Shard) awaitJoin(step *coordinator.Step, g *group, m *member, r *JoinRequest, reply func(*JoinResponse)) {
	m.respondToJoin(joinFailure(m.id, ErrRebalanceInProgress))
	m.join = reply
	if !m.isNew {
		s.refreshSession(step, g, m)
	}
	s.rebalanceOrCompleteJoin(step, g, rebalanceReason(m.id, "rejoined", r.Reason))
}

// joinResponse returns the response that tells m about the current generation.
func (g *group) joinResponse(m *member) *JoinResponse {
	r := &JoinResponse{
		Generation:   g.generation,
		ProtocolType: g.protocolType,
		Protocol:     g.protocol,
		Leader:       g.leader,
		MemberID:     m.id,
	}
	if m.id == g.leader {
		r.Members = g.joinMembers()
	}
	return r
}

func (g *group) joinMembers() []JoinMember {
	list := make([]JoinMember, len(g.members))
	for i, m := range g.members {
		list[i] = JoinMember{m.id, m.instanceID, m.metadata(g.protocol)}
	}
	return list
}
