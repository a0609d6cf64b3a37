package group

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A FetchRequest is an OffsetFetch request for one group.
type FetchRequest struct {
	Group string
	// Topics lists the partitions to look up. If it is nil, all offsets of the group are returned.
	Topics []TopicPartitions
	// RequireStable returns ErrUnstableOffsetCommit for a partition that has a pending offset in an open transaction.
	RequireStable bool
	// A consumer group validates MemberID and Epoch, unless MemberID is nil and Epoch is negative.
	MemberID *string
	Epoch    int32
}

// TopicPartitions is a topic and some of its partitions.
type TopicPartitions struct {
	Topic      string
	Partitions []int32
	ID         uuid.UUID // if zero, the topic that currently has the name
}

// A TopicOffsets holds the offsets of a topic's partitions.
type TopicOffsets struct {
	Topic   string
	ID      uuid.UUID // as requested; in a list of all offsets, the current ID of the topic
	Offsets []PartitionOffset
}

// A PartitionOffset is the committed offset of a partition. Offset is -1 if there is none.
type PartitionOffset struct {
	Partition   int32
	LeaderEpoch int32 // -1 if not known
	Offset      int64
	Metadata    string
	Err         error

	atLogStart bool // Offset is 0 until resolveLogStarts has run
}

// checkFetch returns an error if the request names an unknown member or a wrong member epoch, or must wait for
// the offsets of an undeleted topic.
func (s *Shard) checkFetch(r *FetchRequest) error {
	g := s.groups[r.Group]
	if err := s.checkMovedIn(g); err != nil || g == nil || r.MemberID == nil && r.Epoch < 0 {
		return err
	}
	return g.checkFetch(r)
}

func (c *consumerGroup) checkFetch(r *FetchRequest) error {
	m, err := c.find(orBlank(r.MemberID), nil)
	if err == nil && r.Epoch != m.Epoch {
		return epochError(m)
	}
	return err
}

// Fetched is the result of a FetchRequest.
type Fetched struct {
	Topics  []TopicOffsets
	offsets []PartitionOffset // of all Topics
}

// Count returns the number of offsets in all topics.
func (f Fetched) Count() int { return len(f.offsets) }

// Release recycles the offsets, which must not be used afterwards. Calling it is optional.
func (f Fetched) Release() { pools.fetched.Put(f.offsets) }

// Fetch looks up committed offsets. The result has an entry for every requested partition. A group that does not exist
// has no offsets, and offsets of deleted topics are treated as absent. Implied offsets are included.
func (s *Shard) Fetch(r *FetchRequest) (f Fetched) {
	g, img := s.groups[r.Group], s.o.Metadata()
	if g == nil {
		g = newGroup(r.Group)
	}
	if r.Topics == nil {
		f = g.fetchAll(img)
	} else {
		f = s.fetchListed(g, img, r.Topics)
	}
	if r.RequireStable && g.pending > 0 {
		s.markUnstable(g, img, f.Topics)
	}
	return f
}

// fetchAll returns the offsets of all existing topics, sorted by topic and partition.
func (g *group) fetchAll(img *metadata.Image) Fetched {
	o := g.offsets
	names := slices.AppendSeq(make([]string, 0, len(o)), maps.Keys(o))
	slices.Sort(names)
	topics, all := make([]TopicOffsets, 0, len(o)), pools.fetched.Get(o.count())[:0]
	for _, name := range names {
		id, exists := currentID(img, name, uuid.Zero)
		start := len(all)
		for _, v := range g.offsetsOf(img, name) {
			if exists && v.isOf(id) {
				all = append(all, v.fetched())
			}
		}
		if len(all) > start {
			topics = append(topics, TopicOffsets{name, id, all[start:]})
		}
	}
	return Fetched{topics, all}
}

// fetchListed returns an entry for each requested partition, in the same order.
func (s *Shard) fetchListed(g *group, img *metadata.Image, requested []TopicPartitions) Fetched {
	count := 0
	for _, t := range requested {
		count += len(t.Partitions)
	}
	topics, all := make([]TopicOffsets, 0, len(requested)), pools.fetched.Get(count)[:0]
	for _, t := range requested {
		id, exists := currentID(img, t.Topic, t.ID)
		list, start := g.offsetsOf(img, t.Topic), len(all)
		for _, p := range t.Partitions {
			if i, found := search(list, p); found && exists && list[i].isOf(id) {
				all = append(all, list[i].fetched())
			} else if current := img.TopicByID(id); s.isNewToMembers(g, current, p) {
				all = append(all, logStartOffset(current, p, p).fetched())
			} else {
				all = append(all, NoOffset(p))
			}
		}
		topics = append(topics, TopicOffsets{t.Topic, t.ID, all[start:]})
	}
	return Fetched{topics, all}
}

func (o *offset) fetched() PartitionOffset {
	return PartitionOffset{Partition: o.partition, LeaderEpoch: o.leaderEpoch, Offset: o.offset, Metadata: o.metadata, atLogStart: o.atLogStart}
}

// NoOffset returns the entry of a partition without a committed offset.
func NoOffset(partition int32) PartitionOffset {
	return PartitionOffset{Partition: partition, LeaderEpoch: noEpoch, Offset: -1}
}

// markUnstable replaces the entries of the partitions for which an open transaction has an offset.
func (s *Shard) markUnstable(g *group, img *metadata.Image, topics []TopicOffsets) {
	pending := map[partition][]*offset{} // only of the partitions in the response, whose memory is reserved
	for _, t := range topics {
		for _, o := range t.Offsets {
			pending[partition{t.Topic, o.Partition}] = nil
		}
	}
	for _, t := range s.transactions {
		for name, list := range t[g.id] {
			for _, v := range list {
				p := partition{name, v.partition}
				if others, requested := pending[p]; requested {
					pending[p] = append(others, v)
				}
			}
		}
	}
	for _, t := range topics {
		valid := ofTopic(img, t.Topic, t.ID)
		for i, o := range t.Offsets {
			if slices.ContainsFunc(pending[partition{t.Topic, o.Partition}], valid) {
				t.Offsets[i] = NoOffset(o.Partition)
				t.Offsets[i].Err = ErrUnstableOffsetCommit
			}
		}
	}
}
