package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A group reads a partition from the beginning if the partition was added after the group began to use the topic. Until
// the group commits there, it has an implied offset, which follows the log start offset (docs/decisions/0066).
//
// An implied offset needs no write when the partition is added, so it does not depend on a running coordinator. It
// follows from two stored facts, and from no clock:
//
//   - The metadata marks each partition that was added to an existing topic.
//   - If a group begins to use a topic that already has such partitions, its offsets store their number in
//     offset.knownPartitions. Later commits keep that number.
//
// Members that have committed nothing leave no such record. The shard writes one offset for them; see followAdditions and
// memberoffsets.go.

// hasGrown reports whether partitions were added to a topic. t may be nil.
func hasGrown(t *metadata.Topic) bool {
	return t != nil && len(t.Partitions) > 0 && t.Partitions[len(t.Partitions)-1].Added
}

// knownPartitions returns the number of partitions that get no implied offset, and whether the group has offsets of the
// topic at all. g may be nil.
func (g *group) knownPartitions(t *metadata.Topic) (known int32, hasOffsets bool) {
	if g == nil {
		return 0, false
	}
	var first *offset // the member offset of the earliest addition
	for _, o := range g.currentOffsets(t.Name) {
		switch {
		case !o.isOf(t.ID):
		case o.isForMembers():
			first = cmp.Or(first, o)
		default:
			known, hasOffsets = max(known, o.knownPartitions), true
		}
	}
	if !hasOffsets && first != nil {
		return first.knownPartitions, true
	}
	return known, hasOffsets
}

// knownPartitionsOfCommit returns offset.knownPartitions for a new offset of a topic. g may be nil.
func (s *Shard) knownPartitionsOfCommit(g *group, name string) int32 {
	t := s.o.Metadata().Topic(name)
	if !hasGrown(t) {
		return 0
	}
	if known, hasOffsets := g.knownPartitions(t); hasOffsets {
		return known
	}
	return s.knownToMembers(g, t)
}

// offsetsOf returns the stored and the implied offsets of a topic, sorted by partition. The caller must not modify them.
func (g *group) offsetsOf(img *metadata.Image, name string) []*offset {
	stored, t := g.currentOffsets(name), img.Topic(name)
	if !hasGrown(t) {
		return stored
	}
	known, hasOffsets := g.knownPartitions(t)
	if !hasOffsets || g.followsSource(img, name) {
		return stored
	}
	var implied []*offset
	for p := known; int(p) < len(t.Partitions); p++ {
		i, isStored := search(stored, p)
		if t.Partitions[p].Added && (!isStored || !stored[i].isOf(t.ID)) {
			implied = append(implied, logStartOffset(t, p, known))
		}
	}
	if implied == nil {
		return stored
	}
	valid := slices.DeleteFunc(slices.Clone(stored), func(o *offset) bool { return !o.isOf(t.ID) })
	return slices.SortedFunc(slices.Values(append(valid, implied...)), func(a, b *offset) int { return cmp.Compare(a.partition, b.partition) })
}

// followsSource reports whether a mirror is copying the group's offsets of a topic. They must then equal the source's.
func (g *group) followsSource(img *metadata.Image, name string) bool {
	if !g.hasCopies || mirroredTopics(img)(name) == nil {
		return false
	}
	return slices.ContainsFunc(g.offsets[name], func(o *offset) bool { return o.mark == copied })
}

// logStartOffset returns the offset of a group that has yet to read an added partition.
func logStartOffset(t *metadata.Topic, partition, known int32) *offset {
	return &offset{partition: partition, leaderEpoch: noEpoch, topicID: t.ID, knownPartitions: known, atLogStart: true}
}

// knownToMembers returns the first added partition that is new to the members of a group without offsets of the topic.
// It returns the partition count if there is none. g may be nil.
func (s *Shard) knownToMembers(g *group, t *metadata.Topic) int32 {
	count := int32(len(t.Partitions))
	if g == nil || g.size() == 0 || !g.storesOffsets() {
		return count
	}
	known := s.followedPartitions[t.ID]
	if known >= count || !g.consumes(t.Name) {
		return count
	}
	if s.followedPartitions == nil { // the shard was just loaded, so only the assignment shows what the members have seen
		known = cmp.Or(g.assignedPartitions(s.o.Metadata(), t), count)
	}
	for known < count && !t.Partitions[known].Added {
		known++
	}
	return min(known, count)
}

// isNewToMembers reports whether a partition without an offset was added so recently that offsetsOf cannot know it.
// Either this broker's metadata is older than that of the group's leader, or followAdditions has not run yet.
func (s *Shard) isNewToMembers(g *group, t *metadata.Topic, partition int32) bool {
	if t == nil || g.size() == 0 || partition < 0 {
		return false
	}
	if int(partition) >= len(t.Partitions) {
		return partition < g.assignedPartitions(s.o.Metadata(), t)
	}
	if !t.Partitions[partition].Added || partition < s.knownToMembers(g, t) {
		return false
	}
	_, hasOffsets := g.knownPartitions(t)
	return !hasOffsets
}

// addsPartitions reports whether a metadata change has added partitions that followAdditions must see.
func addsPartitions(d *metadata.Delta) bool {
	return slices.ContainsFunc(d.ChangedTopics, func(c metadata.TopicChange) bool {
		return hasGrown(c.New) && (c.Old == nil || len(c.Old.Partitions) < len(c.New.Partitions))
	})
}

// followAdditions stores a member offset of the first added partition for each group whose members consume a grown topic
// without having committed. The offsets of further partitions are then implied. It must run exclusively.
func (s *Shard) followAdditions(step *coordinator.Step) {
	img, counts := s.o.Metadata(), map[uuid.UUID]int32{}
	var grown []*metadata.Topic
	for t := range img.Topics() {
		if !hasGrown(t) {
			continue
		}
		counts[t.ID] = int32(len(t.Partitions))
		if counts[t.ID] > s.followedPartitions[t.ID] {
			grown = append(grown, t)
		}
	}
	slices.SortFunc(grown, func(a, b *metadata.Topic) int { return cmp.Compare(a.Name, b.Name) })

	open, failed := 1, false
	done := func(step *coordinator.Step, err error) {
		open, failed = open-1, failed || err != nil
		switch {
		case open > 0:
		case failed:
			s.timers.Set(timerKey{kind: timerAdded}, step.Now.Add(writeRetryBackoff))
		default:
			s.followedPartitions = counts
		}
	}
	if len(grown) > 0 {
		for _, id := range slices.Sorted(maps.Keys(s.groups)) {
			open++
			s.writeOffsets(step, id, s.firstOffsets(s.groups[id], grown, step.NowMs()), done)
		}
	}
	done(step, nil)
}

// firstOffsets returns the offsets that followAdditions stores for one group.
func (s *Shard) firstOffsets(g *group, grown []*metadata.Topic, nowMs int64) (list []topicOffset) {
	if g.size() == 0 {
		return nil
	}
	for _, t := range grown {
		first := s.knownToMembers(g, t)
		if int(first) == len(t.Partitions) {
			continue
		}
		// The member offset of an earlier addition does not suffice, because it can lapse before the current members leave.
		isCovered := slices.ContainsFunc(g.currentOffsets(t.Name), func(o *offset) bool {
			return o.isOf(t.ID) && (!o.isForMembers() || o.partition == first)
		})
		isCommitting := s.isPending(g, t.Name, first)
		// After a failback, a commit would count as a takeover by members that may be those from before the outage.
		mirror := mirroredTopics(s.o.Metadata())(t.Name)
		if isCovered || isCommitting || mirror != nil && mirror.Adopted {
			continue
		}
		o := logStartOffset(t, first, first)
		o.committedMs = nowMs
		o.setMembers(g.memberSet())
		list = append(list, topicOffset{t.Name, o})
	}
	return list
}

// forgetOffsets is deleteOffsets for partitions that must have no implied offset afterwards. The list may name implied
// offsets. It must run exclusively.
func (s *Shard) forgetOffsets(step *coordinator.Step, g *group, list []partition, done writeCallback) {
	img, forgotten := s.o.Metadata(), map[string]map[int32]bool{}
	for _, p := range list {
		if !hasGrown(img.Topic(p.topic)) {
			continue
		}
		if forgotten[p.topic] == nil {
			forgotten[p.topic] = map[int32]bool{}
		}
		forgotten[p.topic][p.index] = true
	}
	var remaining []topicOffset
	for _, name := range slices.Sorted(maps.Keys(forgotten)) {
		remaining = append(remaining, s.remainingOffsets(g, img, img.Topic(name), forgotten[name], step.NowMs())...)
	}
	s.writeOffsets(step, g.id, remaining, func(step *coordinator.Step, err error) {
		if err != nil {
			done(step, err)
			return
		}
		s.deleteOffsets(step, g, list, done)
	})
}

// remainingOffsets returns the other offsets of a topic in a form that implies none for its current partitions. That
// includes those that were implied so far.
func (s *Shard) remainingOffsets(g *group, img *metadata.Image, t *metadata.Topic, forgotten map[int32]bool, nowMs int64) (list []topicOffset) {
	if g.followsSource(img, t.Name) { // a new offset would count as a takeover
		return nil
	}
	count := int32(len(t.Partitions))
	for _, o := range g.offsetsOf(img, t.Name) {
		isCommitting := s.isPending(g, t.Name, o.partition) // a later record would win over the transaction's
		if forgotten[o.partition] || !o.isOf(t.ID) || o.knownPartitions >= count || isCommitting {
			continue
		}
		v := *o
		v.knownPartitions = count
		v.setExpiry(noExpiry) // the record version that has an expiry time has no tagged fields
		v.committedMs = cmp.Or(v.committedMs, nowMs)
		list = append(list, topicOffset{t.Name, &v})
	}
	return list
}
