package group

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Offsets are stored by topic name, and a coordinator misses the deletion of a topic if it does not lead the shard at that moment.
// Therefore every read compares the stored topic ID with the metadata, and deleting offsets only reclaims their space.

// staleGrace is the minimum time between loading a shard and deleting the offsets of topics that are missing from the
// metadata. A broker whose metadata lags for that long is fenced and no longer leads the shard.
const staleGrace = 30 * time.Second

// A filter selects offsets of one topic.
type filter func(*offset) bool

// ofTopic selects the offsets of the topic with the given ID. If the ID is zero, it selects those of the topic that has
// the name in img.
func ofTopic(img *metadata.Image, name string, id uuid.UUID) filter {
	id, exists := currentID(img, name, id)
	return func(o *offset) bool { return exists && o.isOf(id) }
}

// currentID returns id or, if that is zero, the ID of the topic that has the name in img. It returns false if there is no such topic.
func currentID(img *metadata.Image, name string, id uuid.UUID) (uuid.UUID, bool) {
	if !id.IsZero() {
		return id, true
	}
	if t := img.Topic(name); t != nil {
		return t.ID, true
	}
	return id, img.Offset < 0 // an empty image does not mean that the topic was deleted
}

// DropTopics deletes the offsets of deleted topics, but not those of a topic with the same name and another ID. It must
// run exclusively.
func (s *Shard) DropTopics(step *coordinator.Step, topics map[string]uuid.UUID) {
	s.forgetShareTopics(step, func(name string, id uuid.UUID) bool { return topics[name] == id })
	s.dropOffsets(step, maps.Keys(topics), func(name string) filter {
		id, deleted := topics[name]
		return func(o *offset) bool { return !deleted || !o.isOf(id) }
	})
}

// dropStale deletes the offsets of topics whose deletion the shard has missed, and schedules the next check. It must
// run exclusively.
func (s *Shard) dropStale(step *coordinator.Step) {
	img := s.o.Metadata()
	s.forgetShareTopics(step, func(_ string, id uuid.UUID) bool { return img.Offset >= 0 && !undeletestate.Holds(img, id) })
	s.dropOffsets(step, maps.Keys(s.byTopic), func(name string) filter {
		valid := ofTopic(img, name, uuid.Zero)
		return func(o *offset) bool { return valid(o) || undeletestate.Keeps(img, o.topicID) }
	})
	s.timers.Set(timerKey{kind: timerStale}, step.Now.Add(max(s.cfg.ExpiryInterval, staleGrace)))
}

// dropOffsets writes a tombstone for each partition that has no offset to keep. A tombstone deletes the committed offset and the
// pending offsets alike, so a partition that has offsets of both a deleted topic and its successor is skipped. keep must
// select all committed offsets of other topics than the given ones.
func (s *Shard) dropOffsets(step *coordinator.Step, topics iter.Seq[string], keep func(topic string) filter) {
	for _, id := range s.affectedGroups(topics, keep) {
		g := s.groups[id]
		list := slices.DeleteFunc(s.allOffsets(g), func(p partition) bool {
			o, kept := g.offsets.get(p.topic, p.index), keep(p.topic)
			return o != nil && kept(o) || s.hasPending(g, p.topic, p.index, kept)
		})
		s.deleteOffsets(step, g, list, s.warnOnError(g, "failed to delete the offsets of deleted topics"))
	}
}

// affectedGroups returns the sorted IDs of the groups that have pending offsets, or a committed offset of one of the
// topics that keep does not select.
func (s *Shard) affectedGroups(topics iter.Seq[string], keep func(topic string) filter) (ids []string) {
	for topic := range topics {
		kept := keep(topic)
		for g := range s.byTopic[topic] {
			for _, o := range g.offsets[topic] {
				if !kept(o) {
					ids = append(ids, g.id)
					break
				}
			}
		}
	}
	for _, t := range s.transactions {
		ids = slices.AppendSeq(ids, maps.Keys(t))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
