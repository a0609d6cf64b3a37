package group

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
)

// A guest is a member of a consumer group that speaks the classic protocol. Its JoinGroup is a heartbeat, answered at once, with its
// epoch as the generation and nobody as the leader; its SyncGroup fetches what that has assigned.

// guestJoin runs alone if the member is static: the one it replaces may be the last that is no guest.
func (s *Shard) guestJoin(t *coordinator.Turn, g *group, r *JoinRequest, reply func(*JoinResponse)) {
	id := r.MemberID
	if id == "" {
		id = s.newID()
	}
	sub, err := s.checkGuest(g.consumer, r)
	if err != nil {
		if err != ErrMemberIDRequired {
			id = "" // as in Kafka, where only classic groups echo the member ID with an error
		}
		reply(joinFailure(id, err))
		return
	}
	d, replaced, epoch := s.draft(t, g), g.consumer.instance(r.InstanceID), g.consumer.Epoch
	m := g.consumer.Member(id)
	if m == nil {
		m = d.enrol(id, r.InstanceID)
	}
	m = d.Heartbeat(m, consumer.Metadata{
		InstanceID: cmp.Or(r.InstanceID, m.InstanceID), Rack: cmp.Or(sub.Rack, m.Rack), ClientID: r.ClientID, ClientHost: r.ClientHost,
		Topics: sub.Topics, RebalanceTimeout: r.RebalanceTimeout, Assignor: m.Assignor,
		Classic: &consumer.Classic{SessionTimeout: r.SessionTimeout, Protocols: r.Protocols},
	}, ownedBy(&sub, s.o.Metadata()))
	s.publish(t, d, func(t *coordinator.Turn, err error) {
		if err != nil {
			reply(joinFailure("", err))
			return
		}
		s.watch(t, g, m, 0)
		s.timers.Set(timerKey{timerConsumerRebalance, g.id, id}, t.Now.Add(r.RebalanceTimeout))
		resp := &JoinResponse{Generation: m.Epoch, ProtocolType: consumerType, Protocol: r.Protocols[0].Name, MemberID: id}
		if replaced != nil && replaced.Classic == nil && s.maybeDowngrade(t, g, epoch) {
			resp.Generation = min(m.Epoch, epoch)
		}
		reply(resp)
	})
}

// maybeDowngrade makes a classic group of one that has only guests, and reports whether it does. Its generation is an epoch that they
// know. It rebalances unless all have their targets of that.
func (s *Shard) maybeDowngrade(t *coordinator.Turn, g *group, epoch int32) bool {
	var reason string
	if g.currentState() != Stable || g.consumer.Epoch != epoch {
		reason = "all members speak the classic protocol"
	}
	return s.mayDowngrade(g, nil) && s.downgrade(t, g, epoch, reason, nil, s.warn(g, "group was not made a classic one"))
}

// checkGuest returns the subscription of one that may join.
func (s *Shard) checkGuest(c *consumerGroup, r *JoinRequest) (sub kmsg.ConsumerMemberMetadata, err error) {
	switch {
	case !s.cfg.Upgrade && !s.cfg.Downgrade:
		err = ErrInconsistentGroupProtocol
	case c.isFullFor(r.MemberID, r.InstanceID, s.cfg.ConsumerMaxSize):
		err = ErrGroupMaxSizeReached
	case r.ProtocolType != consumerType || !c.Shares(r.Protocols):
		err = ErrInconsistentGroupProtocol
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

func (c *consumerGroup) findGuest(id string, instanceID *string, generation int32) (*consumer.Member, error) {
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

// summon tells a guest to join again, within its rebalance timeout.
func (s *Shard) summon(t *coordinator.Turn, g *group, m *consumer.Member) error {
	s.timers.SetIfAbsent(timerKey{timerConsumerRebalance, g.id, m.ID}, t.Now.Add(m.RebalanceTimeout))
	return ErrRebalanceInProgress
}

func (s *Shard) guestSync(t *coordinator.Turn, g *group, r *SyncRequest, reply func(*SyncResponse)) {
	m, err := g.consumer.findGuest(r.MemberID, r.InstanceID, r.Generation)
	switch {
	case err != nil:
	case !r.expects(consumerType, m.Classic.Protocols[0].Name):
		err = ErrInconsistentGroupProtocol
	case m.Epoch < g.consumer.TargetEpoch && m.State != consumer.Unrevoked:
		err = s.summon(t, g, m)
	}
	if err != nil {
		reply(&SyncResponse{Err: err})
		return
	}
	s.publish(t, s.draft(t, g), func(t *coordinator.Turn, err error) { // nothing, but behind its JoinGroup
		if err != nil {
			reply(&SyncResponse{Err: err})
			return
		}
		s.unwatch(g, m.ID)
		s.watch(t, g, m, 0)
		reply(&SyncResponse{ProtocolType: consumerType, Protocol: m.Classic.Protocols[0].Name, Assignment: encodeAssignment(m.Assigned, m.Classic, s.o.Metadata())})
	})
}

func (s *Shard) guestHeartbeat(t *coordinator.Turn, g *group, id string, instanceID *string, generation int32) error {
	m, err := g.consumer.findGuest(id, instanceID, generation)
	if err != nil {
		return err
	}
	s.watch(t, g, m, 0)
	// Where all are guests, no heartbeat makes the target of a new epoch: a join has to.
	if c := g.consumer; c.MustAct(m) || c.Epoch > c.TargetEpoch && c.ClassicSize() == c.Size() {
		return s.summon(t, g, m)
	}
	return nil
}

// guestLeave takes out members of either protocol: operators remove static members by LeaveGroup.
func (s *Shard) guestLeave(t *coordinator.Turn, g *group, leavers []Leaver, reply func([]error, error)) {
	errs := make([]error, len(leavers))
	var members []*consumer.Member
	for i, l := range leavers {
		m := g.consumer.instance(l.InstanceID)
		if m == nil || l.MemberID != "" {
			m, errs[i] = g.consumer.find(l.MemberID, l.InstanceID)
		}
		if m != nil && !slices.Contains(members, m) {
			members = append(members, m)
		}
	}
	if len(members) == 0 {
		reply(errs, nil)
		return
	}
	s.fence(t, g, "member "+members[0].ID+" left", members, func(_ *coordinator.Turn, err error) {
		if err != nil {
			errs = nil
		}
		reply(errs, err)
	})
}
