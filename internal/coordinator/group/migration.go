package group

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// This file converts between classic groups and consumer groups (group.consumer.migration.policy). Each conversion is
// written as one batch, by a step that runs exclusively. Two rules hold in both directions (docs/decisions/0070):
//
//   - A member holds a partition from the moment it may have been told about it until it reports that it does not own it.
//   - The converted group rebalances.

// upgrade begins a change that converts a classic group, with its members, to a consumer group. instanceID is that of
// the member whose join causes it.
func (s *Shard) upgrade(step *coordinator.Step, g *group, instanceID *string) (*pendingChange, error) {
	switch {
	case g.state == Empty:
	case !s.cfg.Upgrade:
		return nil, errors.New("group.consumer.migration.policy does not allow upgrades")
	case !g.isConsumer():
		return nil, errors.New(`its protocol type is not "consumer"`)
	case len(g.members) > s.cfg.ConsumerMaxSize:
		return nil, errors.New("it has more members than group.consumer.max.size")
	}
	// The member that is replaced reads nothing any more. It comes last, so that it loses a partition that two claim.
	var members, replaced []consumer.ClassicMember
	for _, m := range g.members {
		next, err := m.upgraded(g.protocol, s.o.Metadata())
		switch {
		case err != nil:
			return nil, fmt.Errorf("member %.100s: %w", m.id, err)
		case instanceID != nil && g.static[*instanceID] == m:
			replaced = append(replaced, next)
		default:
			members = append(members, next)
		}
	}
	tombstones := g.tombstones()
	change := s.beginChange(step, g)
	change.Records = tombstones
	if g.state != Empty {
		change.AddClassicMembers(g.generation, append(members, replaced...))
	}
	return change, nil
}

func (m *member) upgraded(protocol string, img *metadata.Image) (consumer.ClassicMember, error) {
	if !m.supports(protocol) {
		protocol = m.protocols[0].Name
	}
	sub, err := parseSubscription(m.metadata(protocol))
	if err != nil {
		return consumer.ClassicMember{}, err
	}
	assigned, userData, err := parseAssignment(m.assignment, img)
	// librdkafka's sticky assignor returns each member's own user data, which no member reads.
	if userData && protocol != cooperativeSticky {
		err = errors.New("its assignment contains user data from a custom client-side assignor")
	}
	return consumer.ClassicMember{ID: m.id, Assigned: assigned, Reported: ownedBy(&sub, img), Metadata: &consumer.Metadata{
		InstanceID: m.instanceID, Rack: sub.Rack, ClientID: m.clientID, ClientHost: m.clientHost, Topics: sub.Topics,
		RebalanceTimeout: m.rebalanceTimeout, Classic: &consumer.Classic{SessionTimeout: m.sessionTimeout, Protocols: m.protocols},
	}}, err
}

// endClassic clears the classic state of a group. Waiting requests fail, so that their members rejoin.
func (s *Shard) endClassic(g *group) {
	for _, m := range g.members {
		m.respondToJoin(joinFailure(m.id, errConverted))
	}
	g.failWaiting(ErrRebalanceInProgress)
	s.dropMembers(g)
	g.classic = newClassic()
}

// mayDowngrade reports whether a consumer group should become a classic group once the leaving members are gone.
func (s *Shard) mayDowngrade(g *group, leaving []*consumer.Member) bool {
	left, classic := g.consumer().Size()-len(leaving), g.consumer().ClassicSize()
	for _, m := range leaving {
		if m.Classic != nil {
			classic--
		}
	}
	return s.cfg.Downgrade && left > 0 && left == classic && left <= s.cfg.MaxSize
}

// downgrade writes the records that convert a consumer group to a classic group without the leaving members. It returns
// false and writes nothing if the members have no common protocol or the records do not fit in a batch.
//
// The classic group rebalances even if all members have their targets. Only the leader of a classic group watches the
// topics for new partitions, and no member knows that it leads until it has rejoined.
func (s *Shard) downgrade(step *coordinator.Step, g *group, generation int32, reason string, leaving []*consumer.Member, done writeCallback) bool {
	next, members := newGroup(g.id), g.consumer().Members()
	for _, m := range members {
		if !slices.Contains(leaving, m) {
			next.add(g.consumer().downgraded(m, s.o.Metadata()))
		}
	}
	if len(next.commonProtocols()) == 0 {
		return false
	}
	next.generation, next.protocolType, next.protocol = generation, consumerType, next.selectProtocol()
	next.enter(PreparingRebalance, step.NowMs())
	records := append(g.tombstones(), next.record(next.assignments()))
	if !coordinator.Fits(records, s.o.Codec, s.o.MaxBatch()) {
		return false
	}
	step.Write(records, func(step *coordinator.Step, _ int64, err error) {
		if err == nil {
			for _, m := range members {
				s.cancelTimeouts(g, m.ID)
			}
			s.becomeClassic(step, g, next.classic)
			s.prepareRebalance(step, g, reason)
			s.recount(g)
		}
		done(step, g.appendError(err))
	})
	return true
}

func (c *consumerGroup) downgraded(m *consumer.Member, img *metadata.Image) *member {
	return &member{
		id: m.ID, instanceID: m.InstanceID, clientID: m.ClientID, clientHost: m.ClientHost, rebalanceTimeout: m.RebalanceTimeout,
		sessionTimeout: m.Classic.SessionTimeout, protocols: m.Classic.Protocols, assignment: encodeAssignment(m.Held(), m.Classic, img),
		mayLackProtocols: c.MayLackProtocols(m),
	}
}

func (s *Shard) becomeClassic(step *coordinator.Step, g *group, next classic) {
	g.classic = next
	g.becomeClassic()
	for _, m := range g.members {
		s.refreshSession(step, g, m)
	}
	s.recount(g)
}

// convertEmptyAndJoin converts an empty consumer or streams group to a classic group, and then lets a classic member
// join it.
func (s *Shard) convertEmptyAndJoin(step *coordinator.Step, g *group, r *JoinRequest, reply func(*JoinResponse)) {
	if r.MemberID != "" {
		reply(joinFailure(r.MemberID, ErrUnknownMemberID))
		return
	}
	if !step.RequireExclusive() {
		return
	}
	next := newGroup(g.id)
	next.enter(Empty, step.NowMs())
	step.Write(append(g.tombstones(), next.record(nil)), func(step *coordinator.Step, _ int64, err error) {
		if err != nil {
			reply(joinFailure("", g.appendError(err)))
			return
		}
		s.becomeClassic(step, g, next.classic)
		s.joinClassic(step, g, r, reply)
	})
}
