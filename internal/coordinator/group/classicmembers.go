package group

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// This file serves the members of a consumer group that use the classic protocol. The coordinator treats the JoinGroup
// of such a member as a heartbeat, and responds immediately with the member epoch as the generation and no leader. The
// member's SyncGroup then fetches the resulting assignment.

// join handles JoinGroup for a consumer group. An empty one becomes a classic group.
func (c *consumerGroup) join(s *Shard, step *coordinator.Step, g *group, r *JoinRequest, reply func(*JoinResponse)) {
	switch {
	case c.Size() == 0:
		s.convertEmptyAndJoin(step, g, r, reply)
	case r.InstanceID == nil || step.RequireExclusive():
		s.classicMemberJoin(step, g, r, reply)
	}
}

// classicMemberJoin handles JoinGroup for a consumer group. For a static member it must run exclusively, because
// replacing the last member that uses the consumer protocol downgrades the group.
func (s *Shard) classicMemberJoin(step *coordinator.Step, g *group, r *JoinRequest, reply func(*JoinResponse)) {
	id := r.MemberID
	if id == "" {
		id = s.newID()
	}
	sub, err := s.checkClassicJoin(g.consumer(), r)
	if err != nil {
		if err != ErrMemberIDRequired {
			id = "" // as in Kafka, where only classic groups echo the member ID with an error
		}
		reply(joinFailure(id, err))
		return
	}
	change, replaced, epoch := s.beginChange(step, g), g.consumer().instance(r.InstanceID), g.consumer().Epoch
	change.by = statebudget.Creator{Principal: r.Principal, ClientID: r.ClientID}
	m := g.consumer().Member(id)
	if m == nil {
		m = change.joiningMember(id, r.InstanceID)
	}
	m = change.Heartbeat(m, consumer.Metadata{
		InstanceID: cmp.Or(r.InstanceID, m.InstanceID), Rack: sub.Rack, ClientID: r.ClientID, ClientHost: r.ClientHost,
		Topics: sub.Topics, RebalanceTimeout: r.RebalanceTimeout,
		Classic: &consumer.Classic{SessionTimeout: r.SessionTimeout, Protocols: r.Protocols},
	}, ownedBy(&sub, s.o.Metadata()))
	s.writeChange(step, change, func(step *coordinator.Step, err error) {
		if err != nil {
			reply(joinFailure("", err))
			return
		}
		s.scheduleTimeouts(step, g, m, 0)
		s.timers.Set(timerKey{timerMemberRebalance, g.id, id}, step.Now.Add(r.RebalanceTimeout))
		resp := &JoinResponse{Generation: m.Epoch, ProtocolType: consumerType, Protocol: r.Protocols[0].Name, MemberID: id}
		if replaced != nil && replaced.Classic == nil && s.maybeDowngrade(step, g, epoch) {
			resp.Generation = min(m.Epoch, epoch)
		}
		reply(resp)
	})
}

// maybeDowngrade converts a consumer group that has only classic members to a classic group, and reports whether it
// did. The generation is epoch, which the members already know.
func (s *Shard) maybeDowngrade(step *coordinator.Step, g *group, epoch int32) bool {
	const reason = "the group was downgraded because all members use the classic protocol"
	return s.mayDowngrade(g, nil) && s.downgrade(step, g, epoch, reason, nil, s.warnOnError(g, "failed to downgrade consumer group to a classic group"))
}

// checkClassicJoin checks that a classic member may join a consumer group, and returns its subscription.
func (s *Shard) checkClassicJoin(c *consumerGroup, r *JoinRequest) (sub kmsg.ConsumerMemberMetadata, err error) {
	switch {
	case !s.cfg.Upgrade && !s.cfg.Downgrade:
		err = ErrInconsistentGroupProtocol
	case c.isFullFor(r.MemberID, r.InstanceID, s.cfg.ConsumerMaxSize):
		err = ErrGroupMaxSizeReached
	case r.ProtocolType != consumerType:
		err = ErrInconsistentGroupProtocol
	case !c.SupportsAny(r.Protocols):
		err = ErrInconsistentGroupProtocol
		if slices.ContainsFunc(c.Members(), c.MayLackProtocols) {
			err = errProtocolsUnknown
		}
	case r.MemberID == "" && r.InstanceID == nil && r.NeedKnownID:
		err = ErrMemberIDRequired
	case r.MemberID != "" && r.InstanceID != nil:
		_, err = c.find(r.MemberID, r.InstanceID)
	}
	if err != nil {
		return sub, err
	}
	if sub, err = parseSubscription(r.Protocols[0].Metadata); err != nil {
		return sub, ErrInconsistentGroupProtocol
	}
	return sub, nil
}

func (c *consumerGroup) findClassicMember(id string, instanceID *string, generation int32) (*consumer.Member, error) {
	switch m, err := c.find(id, instanceID); {
	case err != nil:
		return nil, err
	case m.Classic == nil:
		return nil, ErrUnknownMemberID
	case m.Epoch != generation:
		return nil, ErrIllegalGeneration
	default:
		return m, nil
	}
}

// requestRejoin starts the rebalance timer of a classic member, and returns the error that makes it rejoin.
func (s *Shard) requestRejoin(step *coordinator.Step, g *group, m *consumer.Member) error {
	s.timers.SetIfAbsent(timerKey{timerMemberRebalance, g.id, m.ID}, step.Now.Add(m.RebalanceTimeout))
	return ErrRebalanceInProgress
}

// checkSync returns an error if a classic member cannot get its assignment.
func (c *consumerGroup) checkSync(s *Shard, step *coordinator.Step, g *group, m *consumer.Member, r *SyncRequest) error {
	isBehind := m.Epoch < c.TargetEpoch
	mustRevoke := m.State == consumer.Unrevoked
	hasOtherProtocol := !r.expects(consumerType, m.Classic.Protocols[0].Name)
	switch {
	case isBehind && !mustRevoke:
		return s.requestRejoin(step, g, m)
	case isBehind && hasOtherProtocol: // it may have joined before the upgrade, and name the protocol of the classic group
		return s.requestRejoin(step, g, m)
	case hasOtherProtocol:
		return ErrInconsistentGroupProtocol
	}
	return nil
}

func (c *consumerGroup) sync(s *Shard, step *coordinator.Step, g *group, r *SyncRequest, reply func(*SyncResponse)) {
	m, err := c.findClassicMember(r.MemberID, r.InstanceID, r.Generation)
	if err == nil {
		err = c.checkSync(s, step, g, m, r)
	}
	if err != nil {
		reply(&SyncResponse{Err: err})
		return
	}
	s.writeChange(step, s.beginChange(step, g), func(step *coordinator.Step, err error) { // an empty change, to wait until the member's JoinGroup is committed
		if err != nil {
			reply(&SyncResponse{Err: err})
			return
		}
		s.cancelTimeouts(g, m.ID)
		s.scheduleTimeouts(step, g, m, 0)
		reply(&SyncResponse{ProtocolType: consumerType, Protocol: m.Classic.Protocols[0].Name, Assignment: encodeAssignment(m.Assigned, m.Classic, s.o.Metadata())})
	})
}

func (c *consumerGroup) heartbeat(s *Shard, step *coordinator.Step, g *group, id string, instanceID *string, generation int32) error {
	if step.Postpone(g.isAheadOfLog()) {
		return nil
	}
	m, err := c.findClassicMember(id, instanceID, generation)
	if err != nil {
		return err
	}
	s.scheduleTimeouts(step, g, m, 0)
	// The group may have no member that sends ConsumerGroupHeartbeat, so this request also keeps the target current.
	change := s.beginChange(step, g)
	change.Refresh()
	if len(change.Records) > 0 {
		s.writeChange(step, change, s.warnOnError(g, "failed to write the target assignment of a consumer group"))
	}
	if !step.Postponed && c.CanProgress(c.Member(m.ID)) {
		return s.requestRejoin(step, g, m)
	}
	return nil
}

// leave handles LeaveGroup for a consumer group. It removes members of either protocol, because admin clients
// use LeaveGroup to remove static members.
func (c *consumerGroup) leave(s *Shard, step *coordinator.Step, g *group, leaving []LeavingMember, reply func([]error, error)) {
	errs := make([]error, len(leaving))
	var members []*consumer.Member
	for i, l := range leaving {
		m := c.instance(l.InstanceID)
		if m == nil || l.MemberID != "" {
			m, errs[i] = c.find(l.MemberID, l.InstanceID)
		}
		if m != nil && !slices.Contains(members, m) {
			members = append(members, m)
		}
	}
	if len(members) == 0 {
		reply(errs, nil)
		return
	}
	s.fence(step, g, "member "+members[0].ID+" left", members, func(_ *coordinator.Step, err error) {
		if err != nil {
			errs = nil
		}
		reply(errs, err)
	})
}
