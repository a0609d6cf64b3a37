package group

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A mirror copies a group's offsets of a topic until a client uses them on this cluster, which is called a takeover. The
// offsets themselves record it, so it survives a change of the coordinator:
//
//   - The mirror writes offsets with the mark copied.
//   - Any other offset that was committed since the mirror has had the topic means that the topic is taken over. Older ones
//     are from the time before a failback, and the mirror replaces them.
//   - If a member subscribes to the topic before it commits, the coordinator writes the offsets again as released. After a
//     failback only commits count, because the members may be those from before the outage.
//
// The mirror ends a takeover by replacing all offsets of the topic; see CopyRequest.Replaces.

// A copyMark is the value of extension.MirrorOffsetTag.
type copyMark int8

const (
	unmarked copyMark = iota // committed by a client
	copied                   // follows the source's offset, and never expires
	released                 // no longer follows it, because of a takeover or a promotion at the offset's commit time
)

// A mirrorLookup returns the state of a topic that is the read-only copy of a mirror, and nil for any other topic.
type mirrorLookup func(topic string) *mirrorstate.Topic

// mirroredTopics returns a lookup in img, which decodes the state of each topic only once.
func mirroredTopics(img *metadata.Image) mirrorLookup {
	if !mirrorstate.Used(img) {
		return func(string) *mirrorstate.Topic { return nil }
	}
	known := map[string]*mirrorstate.Topic{}
	return func(name string) *mirrorstate.Topic {
		t, ok := known[name]
		if !ok {
			if t = mirrorstate.TopicOf(img, img.Topic(name)); !t.ReadOnly() {
				t = nil
			}
			known[name] = t
		}
		return t
	}
}

// keepCommitOrder keeps the commit time of v from being earlier than that of the offset that it replaces. A takeover is
// then recognized even if this broker's clock is slower than the controller's. g may be nil.
func (g *group) keepCommitOrder(topic string, partition int32, v *offset) {
	if g == nil || !g.hasCopies {
		return
	}
	if old := g.offsets.get(topic, partition); old != nil {
		v.committedMs = max(v.committedMs, old.committedMs)
	}
}

// localOffsets selects the offsets of a mirrored topic that show a takeover.
func (s *Shard) localOffsets(topic string, t *mirrorstate.Topic) filter {
	valid := ofTopic(s.o.Metadata(), topic, uuid.Zero)
	return func(o *offset) bool { return o.mark != copied && o.committedMs >= t.Since && valid(o) }
}

// consumes reports whether a member subscribes to the topic. Unlike isSubscribed, it is exact while a classic group is
// choosing its protocol.
func (g *group) consumes(topic string) bool {
	if g.kind() != typeClassic || !g.isConsumer() {
		return g.isSubscribed(topic)
	}
	return slices.ContainsFunc(g.members, func(m *member) bool {
		return slices.ContainsFunc(m.protocols, func(p Protocol) bool {
			topics, err := subscription(p.Metadata)
			return err != nil || slices.Contains(topics, topic)
		})
	})
}

// isTakenOver reports whether a client has used, or is using, the group's offsets of a mirrored topic.
func (s *Shard) isTakenOver(g *group, topic string, t *mirrorstate.Topic) bool {
	local := s.localOffsets(topic, t)
	return !g.storesOffsets() || slices.ContainsFunc(g.offsets[topic], local) || g.consumes(topic) && !t.Adopted || s.isCommitting(g, topic, local)
}

// isCommitting reports whether an open transaction has one of the selected offsets of a topic.
func (s *Shard) isCommitting(g *group, topic string, selected filter) bool {
	if g.pending > 0 {
		for _, pending := range s.transactions {
			if slices.ContainsFunc(pending[g.id][topic], selected) {
				return true
			}
		}
	}
	return false
}

// isActive reports whether a member or an open transaction is using the group's offsets of a topic.
func (s *Shard) isActive(g *group, topic string) bool {
	return g.consumes(topic) || s.isCommitting(g, topic, func(*offset) bool { return true })
}

// version returns a number that grows with each commit for a topic.
func (g *group) version(topic string) (sum uint64) {
	for _, o := range g.offsets[topic] {
		sum += uint64(o.position) + 1
	}
	return sum
}

// scheduleTakeover makes the shard call recordTakeover before its next event. That call must run exclusively, so that it
// cannot overwrite a commit that is in flight.
func (s *Shard) scheduleTakeover(step *coordinator.Step, g *group) {
	if g.hasCopies {
		s.timers.Set(timerKey{kind: timerTakeOver, group: g.id}, step.Now)
	}
}

// recordTakeover releases the offsets of the mirrored topics that members consume. It must run exclusively.
func (s *Shard) recordTakeover(step *coordinator.Step, g *group, mirrored mirrorLookup, done writeCallback) {
	var list []topicOffset
	for _, topic := range slices.Sorted(maps.Keys(g.offsets)) {
		if t := mirrored(topic); t != nil && !t.Adopted && !slices.ContainsFunc(g.offsets[topic], s.localOffsets(topic, t)) && g.consumes(topic) {
			list = s.appendReleased(list, g, topic, max(step.NowMs(), t.Since), func(*offset) bool { return true })
		}
	}
	s.writeOffsets(step, g.id, list, done)
}

// releaseCopies starts the retention period of the copied offsets whose topics have been promoted. It must run exclusively.
func (s *Shard) releaseCopies(step *coordinator.Step, g *group, mirrored mirrorLookup) {
	if !g.hasCopies {
		return
	}
	var list []topicOffset
	for _, topic := range slices.Sorted(maps.Keys(g.offsets)) {
		if mirrored(topic) == nil && s.o.Metadata().Topic(topic) != nil {
			list = s.appendReleased(list, g, topic, step.NowMs(), func(o *offset) bool { return o.mark == copied })
		}
	}
	s.writeOffsets(step, g.id, list, s.warnOnError(g, "failed to start the retention period of copied offsets"))
}

// A topicOffset is an offset whose partition is set, and its topic.
type topicOffset struct {
	topic string
	*offset
}

// appendReleased appends released duplicates of the selected offsets of a topic. It skips the partitions that have an
// offset in an open transaction, because the later record would win over that one.
func (s *Shard) appendReleased(list []topicOffset, g *group, topic string, nowMs int64, selected filter) []topicOffset {
	for _, o := range g.offsets[topic] {
		if selected(o) && !s.isPending(g, topic, o.partition) {
			v := *o
			v.mark, v.committedMs = released, nowMs
			v.setExpiry(noExpiry)
			list = append(list, topicOffset{topic, &v})
		}
	}
	return list
}

// writeOffsets writes offsets that no client has committed, in as many batches as they need. It calls done once, with the first error.
func (s *Shard) writeOffsets(step *coordinator.Step, id string, list []topicOffset, done writeCallback) {
	const recordOverhead = 32
	if len(list) == 0 {
		done(step, nil)
		return
	}
	limit := min(tombstoneBytes, s.o.MaxBatch()-record.HeaderSize)
	var firstErr error
	for len(list) > 0 {
		var records []coordinator.Record
		size := 0
		for _, o := range list {
			r := offsetRecord(id, o.topic, o.partition, o.offset)
			if size += len(r.Key) + len(r.Value) + recordOverhead; size > limit && len(records) > 0 {
				break
			}
			records = append(records, r)
		}
		chunk, last := list[:len(records)], len(records) == len(list)
		list = list[len(records):]
		step.Write(records, func(step *coordinator.Step, first int64, err error) {
			if err == nil {
				g := s.groupFor(id)
				for i, o := range chunk {
					g.hasCopies = g.hasCopies || o.mark != unmarked
					o.position = first + int64(i)
					s.putOffset(g, o.topic, o.partition, o.offset)
				}
			} else if firstErr == nil {
				firstErr = &AppendError{id, err}
			}
			if last {
				done(step, firstErr)
			}
		})
	}
}
