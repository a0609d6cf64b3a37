package group

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// This file has the calls with which a mirror reads and writes offsets. takeover.go has the rules.

// Metadata returns the cluster's current metadata.
func (c *Coordinator) Metadata() *metadata.Image { return c.o.Metadata() }

// Shards returns the partitions of __consumer_offsets that this broker serves or is loading, in ascending order.
func (c *Coordinator) Shards() []int32 { return c.runtime.Partitions() }

// Copies is the state of one group in the topics of a mirror.
type Copies struct {
	// Offsets are the copied offsets and those from before a failback, by topic and sorted by partition. Topics that are taken over have none.
	Offsets map[string][]PartitionOffset
	// Committed has the commit time of each element of Offsets.
	Committed map[string][]int64
	// TakenOver is the set of topics that a client has used in this group on this cluster.
	TakenOver map[string]bool
	// Marked means that a mirror has written offsets of the group.
	Marked bool
	// Share means that it is a share group, which has no Offsets. Either all of its topics are taken over, or none.
	Share bool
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
			if copies := s.copies(g, topics, mirrored); copies.Share || len(copies.Offsets)+len(copies.TakenOver) > 0 {
				found[id] = copies
			}
		}
		reply(found)
	})
}

func (s *Shard) copies(g *group, topics []string, mirrored mirrorLookup) Copies {
	sg := membershipOf[*shareGroup](g)
	c := Copies{Offsets: map[string][]PartitionOffset{}, Committed: map[string][]int64{}, TakenOver: map[string]bool{}, Marked: g.hasCopies, Share: sg != nil}
	if sg != nil && !sg.Used() {
		return c
	}
	active := g.size() > 0 || g.pending > 0 || sg != nil
	for _, topic := range topics {
		offsets := g.offsets[topic]
		if !active && offsets == nil {
			continue
		}
		switch t := mirrored(topic); {
		case t == nil:
		case s.isTakenOver(g, topic, t):
			c.TakenOver[topic] = true
		case offsets != nil:
			valid, list := ofTopic(s.o.Metadata(), topic, uuid.Zero), make([]PartitionOffset, 0, len(offsets))
			for _, o := range offsets {
				if valid(o) {
					list = append(list, PartitionOffset{o.partition, o.offset, o.leaderEpoch, o.metadata, nil})
					c.Committed[topic] = append(c.Committed[topic], o.committedMs)
				}
			}
			if len(list) > 0 {
				c.Offsets[topic] = list
			}
		}
	}
	return c
}

// A CopyRequest has offsets that a mirror has read from its source. The shard retains its strings.
type CopyRequest struct {
	Group   string
	Offsets []CommitOffset // with their topic IDs
}

// A CopyResult is the outcome of a CopyRequest.
type CopyResult struct {
	TakenOver bool // some offsets were not stored for that reason
	Err       error
}

// Copy stores offsets of the groups of one shard, except those of topics that are taken over or no longer mirrored. It
// decides that in the same exclusive step, so it never overwrites a client's commit. requests must not be empty.
func (c *Coordinator) Copy(ctx context.Context, shard int32, requests []CopyRequest) ([]CopyResult, error) {
	return call(ctx, c, shard, coordinator.Exclusive, func(s *Shard, step *coordinator.Step, reply func([]CopyResult)) {
		results, open := make([]CopyResult, len(requests)), len(requests)
		mirrored, room := mirroredTopics(s.o.Metadata()), s.room()
		for i, r := range requests {
			var list []topicOffset
			switch isNew := s.groups[r.Group] == nil; {
			case tooLong(r.Group):
				results[i].Err = ErrInvalidGroupID
			case isNew && room <= 0:
				results[i].Err = ErrTooManyGroups
			default:
				if isNew {
					room--
				}
				list, results[i].TakenOver = s.admitCopies(step.NowMs(), r, mirrored)
			}
			s.writeMarked(step, r.Group, list, func(_ *coordinator.Step, err error) {
				results[i].Err = cmp.Or(results[i].Err, err)
				open--
				if open == 0 {
					reply(results)
				}
			})
		}
	})
}

// room returns how many groups the shard can create before it is full.
func (s *Shard) room() int {
	return (s.cfg.MaxGroups-1)/max(int(s.o.Partitions()), 1) + 1 - len(s.groups)
}

// admitCopies returns the offsets of r that may be written.
func (s *Shard) admitCopies(nowMs int64, r CopyRequest, mirrored mirrorLookup) (list []topicOffset, takenOver bool) {
	g, img, open := s.groups[r.Group], s.o.Metadata(), map[string]bool{}
	for _, c := range r.Offsets {
		t := mirrored(c.Topic)
		if t == nil || img.Topic(c.Topic).ID != c.TopicID {
			continue
		}
		if _, known := open[c.Topic]; !known {
			open[c.Topic] = g == nil || !s.isTakenOver(g, c.Topic, t)
		}
		if !open[c.Topic] {
			takenOver = true
			continue
		}
		v := c.value(max(nowMs, t.Since), noExpiry)
		v.partition, v.mark = c.Partition, copied
		list = append(list, topicOffset{c.Topic, v})
	}
	return list, takenOver
}

// CopyShareOffsets sets start offsets of a share group for a mirror, and creates the group if necessary. It changes nothing
// once the group has had a member or an operator's reset, if it has another type, or if a topic is no longer mirrored.
func (c *Coordinator) CopyShareOffsets(ctx context.Context, id string, resets []ShareReset) (r CopyResult) {
	errs, err := c.alterShareOffsets(ctx, id, resets, func(change shareChange) bool {
		mirrored := mirroredTopics(c.o.Metadata())
		r.TakenOver = change.sg.Used()
		return !r.TakenOver && !slices.ContainsFunc(resets, func(r ShareReset) bool { return mirrored(r.Topic.Name) == nil })
	})
	if errors.Is(err, ErrNonEmptyGroup) || errors.Is(err, ErrGroupIDNotFound) {
		return CopyResult{TakenOver: true}
	}
	r.Err = cmp.Or(append(errs, err)...)
	return r
}
