package group

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
)

// A Listing is one entry of a ListGroups response.
type Listing struct {
	Group        string
	ProtocolType string
	State        string
	Type         string // classic, consumer, share, streams
}

// List returns the groups of the shard, sorted by ID.
func (s *Shard) List() []Listing {
	list := make([]Listing, 0, len(s.groups))
	for _, id := range slices.Sorted(maps.Keys(s.groups)) {
		list = append(list, s.groups[id].listing())
	}
	return list
}

func (g *group) listing() Listing {
	l := Listing{g.id, g.protocolType, g.currentState().String(), g.kind()}
	if l.Type != typeClassic {
		l.ProtocolType = l.Type
	}
	return l
}

// A ConsumerDescription is the result of ConsumerGroupDescribe for one group.
type ConsumerDescription struct {
	Err                error
	State              string
	Epoch, TargetEpoch int32
	Assignor           string
	Members            []*consumer.Member
}

// DescribeConsumer describes a consumer group. No change of the group may be in flight; see readGroup.
func (s *Shard) DescribeConsumer(id string) ConsumerDescription {
	g := s.groups[id]
	c := g.consumer()
	if c == nil {
		return ConsumerDescription{Err: errWrongType(g, typeConsumer)}
	}
	return ConsumerDescription{nil, g.currentState().String(), c.Epoch, c.TargetEpoch, c.Assignor(s.cfg.Assignors), c.Members()}
}

// A Description is the result of DescribeGroups for one group.
type Description struct {
	Err          error // set if the group does not exist or is not a classic group
	Group        string
	State        string
	ProtocolType string
	Protocol     string
	Members      []MemberDescription
}

// A MemberDescription describes a member of a classic group. Metadata and Assignment are empty unless the group is
// Stable. The shard owns the byte slices, so the caller must not modify them.
type MemberDescription struct {
	ID         string
	InstanceID *string
	ClientID   string
	ClientHost string
	Metadata   []byte
	Assignment []byte
}

// Describe describes a classic group.
func (s *Shard) Describe(id string) Description {
	g := s.groups[id]
	if g == nil || g.kind() != typeClassic {
		return Description{Err: ErrGroupIDNotFound, Group: id, State: Dead.String()}
	}
	d := Description{Group: id, State: g.state.String(), ProtocolType: g.protocolType}
	if g.state == Stable {
		d.Protocol = g.protocol
	}
	for _, m := range g.members {
		v := MemberDescription{
			ID: m.id, InstanceID: m.instanceID, ClientID: m.clientID, ClientHost: m.clientHost,
			Metadata: []byte{}, Assignment: []byte{},
		}
		if g.state == Stable {
			v.Metadata, v.Assignment = m.metadata(g.protocol), m.assignment
		}
		d.Members = append(d.Members, v)
	}
	return d
}

// Delete deletes groups that have no members, and replies with one error per group. ids must not be empty. Delete must
// run exclusively, so that no offset commit is in flight.
func (s *Shard) Delete(step *coordinator.Step, ids []string, reply func(errs []error)) {
	errs := make([]error, len(ids))
	open, seen := len(ids), make(map[string]bool, len(ids))
	for i, id := range ids {
		done := func(_ *coordinator.Step, err error) {
			errs[i] = err
			open--
			if open == 0 {
				reply(errs)
			}
		}
		switch g := s.groups[id]; {
		case g == nil, seen[id]:
			done(step, ErrGroupIDNotFound)
		case g.currentState() != Empty:
			done(step, ErrNonEmptyGroup)
		case g.checkDelete() != nil:
			done(step, g.checkDelete())
		default:
			s.deleteGroup(step, g, done)
		}
		seen[id] = true
	}
}

// DeleteOffsets deletes the committed offsets of topics that no member subscribes to. It replies with one error per
// topic, or with one error for the whole request. It must run exclusively.
func (s *Shard) DeleteOffsets(step *coordinator.Step, id string, topics []TopicPartitions, reply func(errs []error, err error)) {
	g := s.groups[id]
	switch {
	case g == nil:
		reply(nil, ErrGroupIDNotFound)
		return
	case !g.storesOffsets():
		reply(nil, errWrongType(g, typeConsumer))
		return
	case g.size() > 0 && !g.knowsSubscriptions():
		reply(nil, ErrNonEmptyGroup)
		return
	}
	errs := make([]error, len(topics))
	var list []partition
	for i, topic := range topics {
		if g.isSubscribed(topic.Topic) {
			errs[i] = ErrGroupSubscribedToTopic
			continue
		}
		existing := g.offsetsOf(s.o.Metadata(), topic.Topic)
		for _, p := range topic.Partitions {
			if _, exists := search(existing, p); exists || s.isPending(g, topic.Topic, p) {
				list = append(list, partition{topic.Topic, p})
			}
		}
	}
	s.forgetOffsets(step, g, list, func(_ *coordinator.Step, err error) { reply(errs, err) })
}
