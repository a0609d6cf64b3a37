package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// Replay applies one record of the log. It skips unknown key types, because a later release may have written them.
func (s *Shard) Replay(r coordinator.Replayed) error {
	k, err := parseKeyType(r.Key)
	if err != nil {
		return err
	}
	switch {
	case k == keyOffsetLegacy || k == keyOffset || k == keyParkedOffset:
		return s.replayOffset(r)
	case k == keyGroup:
		return s.replayGroup(r)
	}
	if t := typeOfKey(k); t.name != "" {
		return s.replayEpochGroup(t, r.Record)
	}
	return nil
}

// groupFor returns the group with the given ID, creating it if necessary.
func (s *Shard) groupFor(id string) *group {
	g := s.groups[id]
	if g == nil {
		g = newGroup(id)
		s.groups[id] = g
		s.arrived(id)
		s.recount(g)
	}
	return g
}

// removeIfUnused removes a group from memory if it has no records in the log and no pending member IDs.
func (s *Shard) removeIfUnused(g *group) {
	if g.isUnwritten() && len(g.offsets) == 0 && g.pending == 0 && g.kind() == typeClassic && len(g.pendingJoinMembers) == 0 {
		s.forget(g)
	}
}

// isUnwritten reports whether the log has no classic group record for g, which means that no member has joined it.
func (g *group) isUnwritten() bool { return g.since < 0 && len(g.members) == 0 && g.isSimple() }

// replayOffset applies an offset commit record. Most records of an uncompacted log replace an offset, and allocate nothing.
func (s *Shard) replayOffset(r coordinator.Replayed) error {
	id, name, partition, err := decodeOffsetKey(r.Key)
	if err != nil {
		return fmt.Errorf("invalid offset commit key: %w", err)
	}
	if string(name) != s.replayedTopic {
		s.replayedTopic = string(name)
	}
	g, topic := s.groups[string(id)], s.replayedTopic
	if r.Value == nil {
		if g != nil {
			s.removeOffset(g, topic, partition)
			s.removeIfUnused(g)
		}
		return nil
	}
	var o offset
	if err := o.decode(r.Value); err != nil {
		return fmt.Errorf("invalid offset commit of group %q: %w", id, err)
	}
	o.partition, o.position, o.producerEpoch = partition, r.Offset, r.ProducerEpoch
	if g == nil {
		g = s.groupFor(string(id))
	}
	g.hasCopies = g.hasCopies || o.mark != unmarked
	if r.ProducerID >= 0 {
		s.putPending(r.ProducerID, g, topic, partition, new(o))
	} else {
		s.putOffset(g, topic, partition, &o)
	}
	return nil
}

// replayGroup replaces the membership of a group. It keeps the offsets, which have their own records.
func (s *Shard) replayGroup(r coordinator.Replayed) error {
	var key kmsg.GroupMetadataKey
	if err := key.ReadFrom(r.Key); err != nil {
		return fmt.Errorf("invalid group metadata key: %w", err)
	}
	if r.Value == nil {
		if g := s.groups[key.Group]; g != nil {
			g.classic = newClassic()
			s.recount(g)
			s.removeIfUnused(g)
		}
		return nil
	}
	parsed, err := parseGroup(key.Group, r.Value)
	if err != nil {
		return fmt.Errorf("group %q: %w", key.Group, err)
	}
	g := s.groupFor(key.Group)
	g.classic = parsed.classic
	g.becomeClassic()
	s.recount(g)
	return nil
}

// replayEpochGroup applies a record of a consumer, share or streams group. If the group has another type, a value
// replaces its membership, and a tombstone is ignored.
func (s *Shard) replayEpochGroup(t groupType, r coordinator.Record) error {
	key := kbin.Reader{Src: r.Key}
	_, id := key.Int16(), key.String()
	if !key.Ok() {
		return key.Complete()
	}
	g := s.groupFor(id)
	defer s.removeIfUnused(g)
	m, same := membershipOf[epochMembership](g), g.kind() == t.name
	if !same {
		m = t.empty(id)
	}
	switch exists, err := m.Replay(r); {
	case err != nil:
		return fmt.Errorf("group %q: %w", id, err)
	case same && !exists:
		g.becomeClassic()
	case !same && r.Value != nil:
		g.classic, g.membership = newClassic(), m
	}
	s.recount(g)
	return nil
}
