package group

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/uuid"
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
	Offset      int64
	LeaderEpoch int32 // -1 if not known
	Metadata    string
	Err         error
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

// Fetch looks up committed offsets. The result has an entry for every requested partition. A group that does not exist
// has no offsets, and offsets of deleted topics are treated as absent.
func (s *Shard) Fetch(r *FetchRequest) []TopicOffsets {
	g, img := s.groups[r.Group], s.o.Metadata()
	topics := r.Topics
	if topics == nil {
		topics = g.committed(img)
	}
	list := make([]TopicOffsets, len(topics))
	for i, t := range topics {
		list[i].Topic, list[i].ID = t.Topic, t.ID
		valid := ofTopic(img, t.Topic, t.ID)
		list[i].Offsets = make([]PartitionOffset, len(t.Partitions))
		for j, p := range t.Partitions {
			list[i].Offsets[j] = s.lookup(g, t.Topic, p, valid, r.RequireStable)
		}
	}
	return list
}

func (s *Shard) lookup(g *group, topic string, partition int32, valid filter, requireStable bool) PartitionOffset {
	none := PartitionOffset{Partition: partition, Offset: -1, LeaderEpoch: noEpoch}
	if g == nil {
		return none
	}
	if requireStable && s.hasPending(g, topic, partition, valid) {
		none.Err = ErrUnstableOffsetCommit
		return none
	}
	v := g.offsets.get(topic, partition)
	if v == nil || !valid(v) {
		return none
	}
	return PartitionOffset{partition, v.offset, v.leaderEpoch, v.metadata, nil}
}

// committed lists the partitions of existing topics for which a group has offsets.
func (g *group) committed(img *metadata.Image) []TopicPartitions {
	if g == nil {
		return nil
	}
	var list []TopicPartitions
	for topic, partitions := range g.offsets.sortedTopics() {
		t, valid := TopicPartitions{Topic: topic}, ofTopic(img, topic, uuid.Zero)
		if known := img.Topic(topic); known != nil {
			t.ID = known.ID
		}
		t.Partitions = slices.DeleteFunc(partitions, func(p int32) bool { return !valid(g.offsets.get(topic, p)) })
		if len(t.Partitions) > 0 {
			list = append(list, t)
		}
	}
	return list
}
