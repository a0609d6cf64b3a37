package group

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A group changes its type in one batch, and in a step that runs alone. (group.consumer.migration.policy)

// upgrade drafts the consumer group that has the members of a classic one.
func (s *Shard) upgrade(t *coordinator.Turn, g *group) (*draft, error) {
	switch {
	case g.state == Empty:
	case !s.cfg.Upgrade:
		return nil, errors.New("group.consumer.migration.policy forbids it")
	case !g.isConsumer():
		return nil, errors.New("its members are no consumers")
	case len(g.members) > s.cfg.ConsumerMaxSize:
		return nil, errors.New("it has more members than group.consumer.max.size")
	}
	var members []*consumer.Member
	for _, m := range g.members {
		next, err := m.upgraded(g.protocol, s.o.Metadata())
		if err != nil {
			return nil, fmt.Errorf("member %.100s: %w", m.id, err)
		}
		members = append(members, next)
	}
	tombstones := g.tombstones()
	d := s.draft(t, g)
	d.Records = tombstones
	if g.state != Empty {
		d.Adopt(g.generation, members)
	}
	return d, nil
}

func (m *member) upgraded(protocol string, img *metadata.Image) (*consumer.Member, error) {
	if !m.supports(protocol) {
		protocol = m.protocols[0].Name
	}
	sub, err := parseSubscription(m.metadata(protocol))
	if err != nil {
		return nil, err
	}
	assigned, userData, err := parseAssignment(m.assignment, img)
	if userData {
		err = errors.New("its assignment has data of the client's own assignor")
	}
	return &consumer.Member{ID: m.id, Target: assigned, Metadata: &consumer.Metadata{
		InstanceID: m.instanceID, Rack: sub.Rack, ClientID: m.clientID, ClientHost: m.clientHost, Topics: sub.Topics,
		RebalanceTimeout: m.rebalanceTimeout, Classic: &consumer.Classic{SessionTimeout: m.sessionTimeout, Protocols: m.protocols},
	}}, err
}

// endClassic forgets the classic group, whose members join the consumer group next.
func (s *Shard) endClassic(g *group) {
	g.answerAll(ErrRebalanceInProgress)
	s.dropMembers(g)
	g.classic = newClassic()
}

// mayDowngrade reports whether a consumer group is to be a classic one when some members have left.
func (s *Shard) mayDowngrade(g *group, leaving []*consumer.Member) bool {
	left, classic := g.consumer.Size()-len(leaving), g.consumer.ClassicSize()
	for _, m := range leaving {
		if m.Classic != nil {
			classic--
		}
	}
	return s.cfg.Downgrade && left > 0 && left == classic && left <= s.cfg.MaxSize
}

// downgrade writes that classic group, and reports whether there is one that the log can hold. With a reason it rebalances.
func (s *Shard) downgrade(t *coordinator.Turn, g *group, generation int32, reason string, leaving []*consumer.Member, done written) bool {
	next, members := newGroup(g.id), g.consumer.Members()
	for _, m := range members {
		if !slices.Contains(leaving, m) {
			next.add(downgraded(m, s.o.Metadata()))
		}
	}
	if len(next.commonProtocols()) == 0 {
		return false
	}
	next.generation, next.protocolType, next.protocol = generation, consumerType, next.selectProtocol()
	next.enter(Stable, t.NowMs())
	records := append(g.tombstones(), next.record(next.assignments()))
	if !coordinator.Fits(records, s.o.Codec, s.o.MaxBatch()) {
		return false
	}
	t.Write(records, func(t *coordinator.Turn, _ int64, err error) {
		if err == nil {
			s.becomeClassic(t, g, next.classic, reason)
		}
		done(t, g.appendError(err))
	})
	return true
}

func downgraded(m *consumer.Member, img *metadata.Image) *member {
	return &member{
		id: m.ID, instanceID: m.InstanceID, clientID: m.ClientID, clientHost: m.ClientHost, rebalanceTimeout: m.RebalanceTimeout,
		sessionTimeout: m.Classic.SessionTimeout, protocols: m.Classic.Protocols, assignment: encodeAssignment(m.Target, m.Classic, img),
	}
}

func (s *Shard) becomeClassic(t *coordinator.Turn, g *group, next classic, reason string) {
	for _, m := range g.consumer.Members() {
		s.unwatch(g, m.ID)
	}
	g.classic, g.consumer = next, nil
	for _, m := range g.members {
		s.refreshSession(t, g, m)
	}
	if reason != "" {
		s.prepareRebalance(t, g, reason)
	}
}

// takeOver lets a classic member join a consumer group that has none, as a classic group.
func (s *Shard) takeOver(t *coordinator.Turn, g *group, r *JoinRequest, reply func(*JoinResponse)) {
	next := newGroup(g.id)
	next.enter(Empty, t.NowMs())
	t.Write(append(g.tombstones(), next.record(nil)), func(t *coordinator.Turn, _ int64, err error) {
		if err != nil {
			reply(joinFailure("", g.appendError(err)))
			return
		}
		s.becomeClassic(t, g, next.classic, "")
		s.joinClassic(t, g, r, reply)
	})
}
