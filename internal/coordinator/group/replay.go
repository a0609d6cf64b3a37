package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
)

// Replay applies a record of the log. Keys of types that are not known are skipped: a
// later version may have written them.
func (s *Shard) Replay(r coordinator.Replayed) error {
	k, err := parseKeyType(r.Key)
	if err != nil {
		return err
	}
	switch {
	case k == keyOffsetLegacy || k == keyOffset:
		return s.replayOffset(r)
	case k == keyGroup:
		return s.replayGroup(r)
	case modernType(k) != "" || consumer.IsKeyType(int16(k)):
		return s.replayModern(r.Record)
	}
	return nil
}

// groupFor returns the group, a new one if there is none.
func (s *Shard) groupFor(id string) *group {
	g := s.groups[id]
	if g == nil {
		g = newGroup(id)
		s.groups[id] = g
	}
	return g
}

// isFull reports whether the shard has its part of all groups that there may be.
func (s *Shard) isFull() bool { return len(s.groups)*int(s.o.Partitions()) >= s.cfg.MaxGroups }

// forgetIfNothing drops a group of which the log holds nothing any more.
func (s *Shard) forgetIfNothing(g *group) {
	if g.isUnwritten() && len(g.offsets) == 0 && g.pending == 0 && g.kind() == typeClassic && len(g.pendingJoinMembers) == 0 {
		delete(s.groups, g.id)
	}
}

// isUnwritten reports whether there is no record of the group itself: nobody joined it.
func (g *group) isUnwritten() bool { return g.since < 0 && len(g.members) == 0 && g.isSimple() }

func (s *Shard) replayOffset(r coordinator.Replayed) error {
	var key kmsg.OffsetCommitKey
	if err := key.ReadFrom(r.Key); err != nil {
		return fmt.Errorf("key of an offset: %w", err)
	}
	if r.Value == nil {
		if g := s.groups[key.Group]; g != nil {
			g.offsets.remove(key.Topic, key.Partition)
			s.removePending(g, key.Topic, key.Partition)
			s.forgetIfNothing(g)
		}
		return nil
	}
	o, err := parseOffset(r.Value)
	if err != nil {
		return fmt.Errorf("offset of group %q: %w", key.Group, err)
	}
	o.position = r.Offset
	g := s.groupFor(key.Group)
	if r.ProducerID >= 0 {
		s.putPending(r.ProducerID, g, key.Topic, key.Partition, o)
		return nil
	}
	g.offsets.put(key.Topic, key.Partition, o)
	return nil
}

// replayGroup puts a group's members in place of those it had. Its offsets stay: they have
// records of their own.
func (s *Shard) replayGroup(r coordinator.Replayed) error {
	var key kmsg.GroupMetadataKey
	if err := key.ReadFrom(r.Key); err != nil {
		return fmt.Errorf("key of a group: %w", err)
	}
	if r.Value == nil {
		if g := s.groups[key.Group]; g != nil {
			g.classic = newClassic()
			s.forgetIfNothing(g)
		}
		return nil
	}
	parsed, err := parseGroup(key.Group, r.Value)
	if err != nil {
		return fmt.Errorf("group %q: %w", key.Group, err)
	}
	g := s.groupFor(key.Group)
	g.classic, g.consumer = parsed.classic, nil
	return nil
}

func (s *Shard) replayConsumer(id string, r coordinator.Record) error {
	g := s.groupFor(id)
	defer s.forgetIfNothing(g)
	c := g.consumer
	if c == nil {
		c = &consumerGroup{Group: consumer.NewGroup(id)}
	}
	switch exists, err := c.Replay(r); {
	case err != nil:
		return fmt.Errorf("group %q: %w", id, err)
	case !exists:
		g.consumer = nil
	case g.consumer == nil && r.Value != nil:
		g.classic, g.consumer = newClassic(), c
	}
	return nil
}
