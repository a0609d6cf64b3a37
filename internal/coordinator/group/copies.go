package group

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharegroup"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// This file has the calls with which a mirror reads and writes offsets. takeover.go has the rules.

// Metadata returns the cluster's current metadata.
func (c *Coordinator) Metadata() *metadata.Image { return c.o.Metadata() }

// Shards returns the partitions of __consumer_offsets that this broker serves or is loading, in ascending order.
func (c *Coordinator) Shards() []int32 { return c.runtime.Partitions() }

// Copies is the state of one group in the topics of a mirror.
type Copies struct {
	Topics map[string]TopicCopy // those that the group has offsets of, or is using
	Marked bool                 // a mirror has written offsets of the group
	Share  bool
	// Whole is the state of a share group in every topic, without offsets.
	Whole TopicCopy
}

// A TopicCopy is the state of a group in one mirrored topic.
type TopicCopy struct {
	Offsets   []PartitionOffset // sorted by partition; a share group's are -1, because the share coordinator has them
	Committed []int64           // the commit time of each element of Offsets, except in a share group

	TakenOver bool   // a client has used it on this cluster; for a share group, at any time and in any topic
	Active    bool   // a client is using it
	Version   uint64 // changes with each commit, and with each member or reset of a share group
}

// Copies returns the selected groups of a shard that have copied offsets of the topics, or have taken one over. It first
// stores the takeovers that only the groups' members show.
func (c *Coordinator) Copies(ctx context.Context, shard int32, topics []string, selects func(group string) bool) (map[string]Copies, error) {
	return call(ctx, c, shard, coordinator.Exclusive, func(s *Shard, step *coordinator.Step, reply func(map[string]Copies)) {
		mirrored, found := mirroredTopics(s.o.Metadata()), map[string]Copies{}
		for _, id := range slices.Sorted(maps.Keys(s.groups)) {
			if !selects(id) {
				continue
			}
			g := s.groups[id]
			if g.size() > 0 {
				s.recordTakeover(step, g, mirrored, s.warnOnError(g, "failed to record the takeover of copied offsets"))
			}
			if copies := s.copies(g, topics, mirrored); copies.Share || len(copies.Topics) > 0 {
				found[id] = copies
			}
		}
		reply(found)
	})
}

func (s *Shard) copies(g *group, topics []string, mirrored mirrorLookup) Copies {
	if sg := membershipOf[*shareGroup](g); sg != nil {
		return s.shareCopies(g, sg, topics)
	}
	c := Copies{Topics: map[string]TopicCopy{}, Marked: g.hasCopies}
	for _, topic := range topics {
		offsets := g.offsets[topic]
		if g.size() == 0 && g.pending == 0 && offsets == nil || mirrored(topic) == nil {
			continue
		}
		t := TopicCopy{TakenOver: s.isTakenOver(g, topic, mirrored(topic)), Active: s.isActive(g, topic), Version: g.version(topic)}
		valid := ofTopic(s.o.Metadata(), topic, uuid.Zero)
		t.Offsets, t.Committed = make([]PartitionOffset, 0, len(offsets)), make([]int64, 0, len(offsets))
		for _, o := range offsets {
			if valid(o) {
				t.Offsets = append(t.Offsets, o.fetched())
				t.Committed = append(t.Committed, o.committedMs)
			}
		}
		if t.TakenOver || len(t.Offsets) > 0 {
			c.Topics[topic] = t
		}
	}
	return c
}

func (s *Shard) shareCopies(g *group, sg *shareGroup, topics []string) Copies {
	c := Copies{Topics: map[string]TopicCopy{}, Share: true, Whole: TopicCopy{TakenOver: sg.Used(), Active: g.size() > 0, Version: sg.version()}}
	for _, found := range g.sharePartitions(s.o.Metadata()) {
		if slices.Contains(topics, found.Topic) {
			t := c.Whole
			for _, p := range found.Partitions {
				t.Offsets = append(t.Offsets, PartitionOffset{Partition: p, Offset: -1})
			}
			c.Topics[found.Topic] = t
		}
	}
	return c
}

// version returns TopicCopy.Version. It is 0 for an unused group, as for one that does not exist.
func (sg *shareGroup) version() uint64 {
	if !sg.Used() {
		return 0
	}
	return uint64(sg.Epoch)
}

// A CopyRequest has offsets that a mirror has read from its source. The shard retains its strings.
type CopyRequest struct {
	Group   string
	Offsets []CommitOffset // with their topic IDs; a negative offset deletes the stored one

	// Replaces has the TopicCopy.Version of each topic whose takeover is to end. That fails if a client has used the topic since.
	Replaces map[string]uint64
}

// A CopyResult is the outcome of a CopyRequest.
type CopyResult struct {
	TakenOver bool // some offsets were not stored for that reason
	Err       error
}

// Copy stores offsets of the groups of one shard, except those of topics that are taken over or no longer mirrored. It
// decides that in the same exclusive step, so it never overwrites a commit that the mirror has not seen. requests must not be empty.
func (c *Coordinator) Copy(ctx context.Context, shard int32, requests []CopyRequest) ([]CopyResult, error) {
	return call(ctx, c, shard, coordinator.Exclusive, func(s *Shard, step *coordinator.Step, reply func([]CopyResult)) {
		results, open := make([]CopyResult, len(requests)), 2*len(requests)
		mirrored, created := mirroredTopics(s.o.Metadata()), 0
		for i, r := range requests {
			var list []topicOffset
			var deleted []partition
			switch isNew := s.groups[r.Group] == nil; {
			case tooLong(r.Group):
				results[i].Err = ErrInvalidGroupID
			case isNew && !s.makeRoom(created+1):
				results[i].Err = ErrTooManyGroups
			default:
				if isNew {
					created++
				}
				list, deleted, results[i].TakenOver = s.admitCopies(step.NowMs(), r, mirrored)
			}
			var reserved int64
			if len(list) > 0 {
				more := s.commitGrowth(s.groups[r.Group], r.Group, r.Offsets, false)
				if results[i].Err = s.admit(s.groups[r.Group], more); results[i].Err == nil {
					reserved = more.bytes
				} else {
					list = nil
				}
			}
			s.count(reserved)
			done := func(_ *coordinator.Step, err error) {
				results[i].Err = cmp.Or(results[i].Err, err)
				open--
				if open == 0 {
					reply(results)
				}
			}
			s.writeOffsets(step, r.Group, list, func(step *coordinator.Step, err error) {
				s.count(-reserved)
				done(step, err)
			})
			s.deleteOffsets(step, s.groups[r.Group], deleted, done)
		}
	})
}

// admitCopies returns the offsets of r that may be written or deleted.
func (s *Shard) admitCopies(nowMs int64, r CopyRequest, mirrored mirrorLookup) (list []topicOffset, deleted []partition, takenOver bool) {
	g, img, open := s.groups[r.Group], s.o.Metadata(), map[string]bool{}
	known := map[string]int32{}
	for _, c := range r.Offsets {
		t := mirrored(c.Topic)
		if t == nil || img.Topic(c.Topic).ID != c.TopicID {
			continue
		}
		if _, checked := open[c.Topic]; !checked {
			known[c.Topic] = s.knownPartitionsOfCommit(g, c.Topic)
			version, replaces := r.Replaces[c.Topic]
			open[c.Topic] = g == nil || !s.isTakenOver(g, c.Topic, t) || replaces && g.storesOffsets() && version == g.version(c.Topic) && !s.isActive(g, c.Topic)
		}
		if !open[c.Topic] {
			takenOver = true
			continue
		}
		if c.Offset < 0 {
			if g != nil && !s.isPending(g, c.Topic, c.Partition) {
				deleted = append(deleted, partition{c.Topic, c.Partition})
			}
			continue
		}
		v := new(c.value(max(nowMs, t.Since), noExpiry))
		v.partition, v.mark, v.knownPartitions = c.Partition, copied, known[c.Topic]
		list = append(list, topicOffset{c.Topic, v})
	}
	return list, deleted, takenOver
}

// CopyShareOffsets sets start offsets of a share group for a mirror, and creates the group if necessary. It sets none
// if the group has members, another TopicCopy.Version or another type, or if a topic is no longer mirrored.
func (c *Coordinator) CopyShareOffsets(ctx context.Context, id string, version uint64, resets []ShareReset) (r CopyResult) {
	errs, err := c.alterShareOffsets(ctx, id, resets, func(change shareChange) bool {
		mirrored := mirroredTopics(c.o.Metadata())
		r.TakenOver = change.sg.version() != version
		return !r.TakenOver && !slices.ContainsFunc(resets, func(r ShareReset) bool { return mirrored(r.Topic.Name) == nil })
	})
	switch {
	case errors.Is(err, ErrNonEmptyGroup):
		return CopyResult{TakenOver: true}
	case errors.Is(err, ErrGroupIDNotFound):
		return CopyResult{Err: cmp.Or(c.deleteUnused(ctx, id), ErrOtherType)}
	}
	r.Err = cmp.Or(append(errs, err)...)
	return r
}

// ErrOtherType means that a mirror cannot copy a group because of the local one.
var ErrOtherType = errors.New("it is a share group on only one of the clusters; delete it on this cluster")

// deleteUnused deletes a group that has no members and no offsets, so that the next attempt can use its ID.
func (c *Coordinator) deleteUnused(ctx context.Context, id string) error {
	_, err := callGroup(ctx, c, id, coordinator.Exclusive, func(s *Shard, step *coordinator.Step, reply func([]error)) {
		if g := s.groups[id]; g == nil || len(g.offsets) > 0 || g.pending > 0 {
			reply(nil)
			return
		}
		s.Delete(step, []string{id}, reply) // it rejects a group with members
	})
	return err
}

// DeleteShareCopies deletes a share group's state in mirrored topics, and the group if it has no other state. It changes nothing
// if the group has members or another TopicCopy.Version.
func (c *Coordinator) DeleteShareCopies(ctx context.Context, id string, version uint64, topics []*metadata.Topic) (r CopyResult) {
	failed, err := c.deleteShareState(ctx, id, func(change shareChange) (list []sharegroup.Partitions) {
		mirrored := mirroredTopics(c.o.Metadata())
		r.TakenOver = change.sg.version() != version
		for _, t := range topics {
			if !r.TakenOver && mirrored(t.Name) != nil {
				list = append(list, sharegroup.AllOf(t))
			}
		}
		return list
	})
	for _, t := range topics {
		err = cmp.Or(err, failed[t.ID])
	}
	if err == nil && !r.TakenOver {
		_, err = callGroup(ctx, c, id, coordinator.Exclusive, func(s *Shard, step *coordinator.Step, reply func([]error)) {
			s.Delete(step, []string{id}, reply) // it rejects a group with members or state
		})
	}
	r.Err = err
	return r
}
