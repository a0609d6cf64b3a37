package lag

import (
	"cmp"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// unknown replaces an offset that could not be read.
const unknown = -1

// A Snapshot holds the groups of a coordinator and the end offsets of their partitions. The end offsets were read after
// the committed offsets, so a fast consumer never appears to be ahead of the leader's log. It is immutable, because
// concurrent scrapes share it.
type Snapshot struct {
	Stats   group.Stats    // without Details
	Current bool           // see Collector.Current
	Groups  []group.Detail // sorted by ID
	Topics  []GroupTopic   // sorted by group and topic
	Unknown map[int32]int  // by leader: the partitions with a committed offset whose end offset is not known

	incomplete bool // the result of lacksGroups
}

// A GroupTopic is a topic in which a group has committed offsets.
type GroupTopic struct {
	Group   string
	Topic   *Topic
	Offsets []group.Committed // sorted by partition
	Unread  bool              // see group.CommittedTopic
}

// A Topic holds the start and end offsets of a topic.
type Topic struct {
	*metadata.Topic
	wanted []bool  // by partition: a group has committed an offset
	unused []bool  // by partition: a group has committed offsets only for other partitions
	starts []int64 // by partition, or unknown, which can be the case although the end is known
	ends   []int64 // by partition, or unknown
}

// Lag returns the number of offsets that the group has yet to read and still can, and whether the end offset of the
// partition is known. o is one of the offsets of a GroupTopic. The lag is negative if o is beyond the end offset.
func (t *Topic) Lag(o group.Committed) (records int64, known bool) {
	unread, known := t.unread(o)
	return unread - t.DeletedUnread(o), known
}

// DeletedUnread returns the number of offsets that were deleted before the group had read them, as far as that is known.
func (t *Topic) DeletedUnread(o group.Committed) int64 {
	unread, known := t.unread(o)
	if !known {
		return 0
	}
	return topic.DeletedUnread(unread, t.starts[o.Partition], t.ends[o.Partition])
}

func (t *Topic) unread(o group.Committed) (records int64, known bool) {
	end := t.ends[o.Partition]
	if end == unknown {
		return 0, false
	}
	return end - o.Offset - int64(o.Complete), true
}

// Offset returns the committed offset as clients get it.
func (t *Topic) Offset(o group.Committed) int64 {
	if o.AtLogStart {
		return max(o.Offset, t.starts[o.Partition])
	}
	return o.Offset
}

// LagWithDeleted is like Lag, but as Kafka's tools compute it: from Offset, even if that is below the log start offset.
func (t *Topic) LagWithDeleted(o group.Committed) (records int64, known bool) {
	o.Offset = t.Offset(o)
	return t.unread(o)
}

// markUnused records the partitions that are missing from a group's offsets, which must be sorted.
func (t *Topic) markUnused(offsets []group.Committed) {
	for i := range t.unused {
		if len(offsets) > 0 && int(offsets[0].Partition) == i {
			offsets = offsets[1:]
		} else {
			t.unused[i] = true
		}
	}
}

// hasUncommitted reports whether a partition for which a group has no offset may have records.
func (t *Topic) hasUncommitted() bool {
	for i, unused := range t.unused {
		if unused && t.ends[i] != max(t.starts[i], 0) {
			return true
		}
	}
	return false
}

// Total returns the sum of the lag of all groups, in which a negative lag counts as 0. partial means that groups or
// partitions are missing from the sum, including those without a committed offset. Unless s is Current, the sum can include
// groups that another broker also counts.
func (s *Snapshot) Total() (records int64, partial bool) {
	partial = s.incomplete || len(s.Unknown) > 0 || slices.ContainsFunc(s.Groups, ConsumesWithoutOffsets)
	for _, t := range s.Topics {
		partial = partial || len(t.Offsets) < len(t.Topic.ends) && t.Topic.hasUncommitted()
		for _, o := range t.Offsets {
			if n, known := t.Topic.Lag(o); known {
				records += min(max(n, 0), math.MaxInt64-records)
			}
		}
	}
	return records, partial
}

// ConsumesWithoutOffsets reports whether a group has consumers, but no offset yet. The members of other classic groups,
// such as the workers of Kafka Connect, never commit.
func ConsumesWithoutOffsets(d group.Detail) bool {
	return d.Members > 0 && len(d.Topics) == 0 && (d.Type != "classic" || d.ProtocolType == "consumer")
}

// lacksGroups reports whether groups, or topics of a share group, are missing from s.Groups.
func (s *Snapshot) lacksGroups(img *metadata.Image) bool {
	if s.Stats.Loading+s.Stats.Unresponsive > 0 || len(s.Groups) < s.Stats.NumGroups() {
		return true
	}
	// No broker reports the groups of a partition without a leader.
	offsets := img.Topic(topic.ConsumerOffsets)
	if offsets != nil && slices.ContainsFunc(offsets.Partitions, func(p *metadata.Partition) bool { return p.Leader == metadata.NoLeader }) {
		return true
	}
	// AddShareOffsets leaves out a topic whose state it cannot read.
	return slices.ContainsFunc(s.Groups, func(d group.Detail) bool { return len(d.Topics) < len(d.Shares) })
}

// listTopics sets s.Topics, and returns the topics by name. It skips offsets of partitions that do not exist.
func (s *Snapshot) listTopics(img *metadata.Image) map[string]*Topic {
	topics := map[string]*Topic{}
	for _, d := range s.Groups {
		slices.SortFunc(d.Topics, func(a, b group.CommittedTopic) int { return cmp.Compare(a.Name, b.Name) })
		for _, c := range d.Topics {
			t := topics[c.Name]
			if t == nil {
				found := img.Topic(c.Name)
				if found == nil {
					continue
				}
				n := len(found.Partitions)
				t = &Topic{
					Topic: found, wanted: make([]bool, n), unused: make([]bool, n),
					starts: slices.Repeat([]int64{unknown}, n), ends: slices.Repeat([]int64{unknown}, n),
				}
				topics[c.Name] = t
			}
			list := slices.DeleteFunc(c.Offsets, func(o group.Committed) bool { return o.Partition < 0 || int(o.Partition) >= len(t.ends) })
			slices.SortFunc(list, func(a, b group.Committed) int { return int(a.Partition - b.Partition) })
			for _, o := range list {
				t.wanted[o.Partition] = true
			}
			if len(list) > 0 {
				t.markUnused(list)
				s.Topics = append(s.Topics, GroupTopic{Group: d.Group, Topic: t, Offsets: list, Unread: c.Unread})
			}
		}
	}
	return topics
}
