package group

import (
	"cmp"
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
)

// RestoreOffsets replaces a group's offsets of a topic with those from before the drill that is ending. It does nothing at any
// other time, and fails while a client uses them.
func (c *Coordinator) RestoreOffsets(ctx context.Context, saved *mirrorstate.SavedOffsets) error {
	result, err := callGroup(ctx, c, saved.Group, coordinator.Exclusive, func(s *Shard, step *coordinator.Step, reply func(error)) {
		g, t := s.groups[saved.Group], mirroredTopics(s.o.Metadata())(saved.Topic)
		switch {
		case !t.EndsDrill() || g != nil && !g.storesOffsets():
			reply(nil)
		case g != nil && s.isActive(g, saved.Topic):
			reply(ErrNonEmptyGroup)
		default:
			s.restoreOffsets(step, saved, max(step.NowMs(), t.Since), reply)
		}
	})
	return cmp.Or(err, result)
}

func (s *Shard) restoreOffsets(step *coordinator.Step, saved *mirrorstate.SavedOffsets, nowMs int64, reply func(error)) {
	g, id, kept := s.groups[saved.Group], s.o.Metadata().Topic(saved.Topic).ID, map[int32]bool{}
	var list []topicOffset
	for _, o := range saved.Offsets {
		c := CommitOffset{TopicID: id, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: string(o.Metadata)}
		v := new(c.value(nowMs, noExpiry))
		v.partition, v.mark = o.Partition, copied
		if saved.TakenOver {
			v.mark = released
		}
		list, kept[o.Partition] = append(list, topicOffset{saved.Topic, v}), true
	}
	var deleted []partition
	if g != nil {
		for _, o := range g.offsets[saved.Topic] {
			if !kept[o.partition] {
				deleted = append(deleted, partition{saved.Topic, o.partition})
			}
		}
	}
	s.deleteOffsets(step, g, deleted, func(step *coordinator.Step, err error) {
		if err != nil {
			reply(err)
			return
		}
		s.writeOffsets(step, saved.Group, list, func(_ *coordinator.Step, err error) { reply(err) })
	})
}

// Committers returns the producers whose open transactions have offsets of a group in a topic.
func (c *Coordinator) Committers(ctx context.Context, id, topic string) ([]int64, error) {
	return callGroup(ctx, c, id, coordinator.Exclusive, func(s *Shard, _ *coordinator.Step, reply func([]int64)) {
		var list []int64
		for producer, pending := range s.transactions {
			if len(pending[id][topic]) > 0 {
				list = append(list, producer)
			}
		}
		slices.Sort(list)
		reply(list)
	})
}
