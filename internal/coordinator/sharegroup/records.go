package sharegroup

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A keyType is the number at the start of a record key, before the group ID. All values have version 0.
type keyType int16

const (
	keyMember      keyType = 10 // ShareGroupMemberMetadata, with a member ID
	keyEpoch       keyType = 11 // ShareGroupMetadata
	keyTargetEpoch keyType = 12 // ShareGroupTargetAssignmentMetadata
	keyTarget      keyType = 13 // ShareGroupTargetAssignmentMember, with a member ID
	keyCurrent     keyType = 14 // ShareGroupCurrentMemberAssignment, with a member ID
	keyTopics      keyType = 15 // ShareGroupStatePartitionMetadata
)

// IsKeyType reports whether k is the key type of a share group record. Kafka no longer reads type 9, which only its
// early access release wrote.
func IsKeyType(k int16) bool { return keyType(k) >= keyMember && keyType(k) <= keyTopics }

func (k keyType) of(names ...string) []byte { return coordinator.AppendKey(nil, int16(k), names...) }

func (g *Group) epochValue() []byte {
	return coordinator.EndStruct(kbin.AppendInt64(kbin.AppendInt32(coordinator.NewValue(), g.Epoch), g.hash))
}

func (g *Group) targetEpochValue() []byte {
	var timestamp []byte
	if g.targetMs != 0 {
		timestamp = kbin.AppendInt64(nil, g.targetMs)
	}
	return coordinator.EndStruct(kbin.AppendInt32(coordinator.NewValue(), g.TargetEpoch), timestamp)
}

// value encodes the member's record of type k.
func (m *Member) value(k keyType) []byte {
	b := coordinator.NewValue()
	switch k {
	case keyMember:
		b = coordinator.AppendNullableString(b, m.Rack)
		b = coordinator.AppendString(coordinator.AppendString(b, m.ClientID), m.ClientHost)
		b = coordinator.AppendArray(b, m.Topics, coordinator.AppendString)
	case keyTarget:
		b = consumer.AppendAssignment(b, m.Target, false)
	case keyCurrent:
		b = append(kbin.AppendInt32(kbin.AppendInt32(b, m.Epoch), m.PreviousEpoch), byte(consumer.Stable))
		b = consumer.AppendAssignment(b, m.Assigned, false)
	}
	return coordinator.EndStruct(b)
}

// topicsValue encodes three lists of topics: initializing, initialized and deleting. The last has no partitions.
func topicsValue(topics []Topic) []byte {
	b := coordinator.NewValue()
	list := func(include func(Topic) bool, partitions func(Topic) []int32) {
		included := slices.DeleteFunc(slices.Clone(topics), func(t Topic) bool { return !include(t) })
		b = coordinator.AppendArray(b, included, func(b []byte, t Topic) []byte {
			b = coordinator.AppendString(kbin.AppendUuid(b, t.ID), t.Name)
			if partitions != nil {
				b = coordinator.AppendArray(b, partitions(t), kbin.AppendInt32)
			}
			return coordinator.EndStruct(b)
		})
	}
	list(func(t Topic) bool { return len(t.Initializing) > 0 }, func(t Topic) []int32 { return t.Initializing })
	list(func(t Topic) bool { return len(t.Initialized) > 0 }, func(t Topic) []int32 { return t.Initialized })
	list(func(t Topic) bool { return t.Deleting }, nil)
	return coordinator.EndStruct(b)
}

func readTopics(b *kbin.Reader) []Topic {
	byID := map[uuid.UUID]Topic{}
	list := func(read func(*Topic)) {
		for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
			id := b.Uuid()
			t := byID[id]
			t.ID, t.Name = id, b.CompactString()
			read(&t)
			coordinator.SkipTagged(b)
			byID[id] = t
		}
	}
	list(func(t *Topic) { t.Initializing = union(nil, coordinator.ReadArray(b, (*kbin.Reader).Int32)) })
	list(func(t *Topic) { t.Initialized = union(nil, coordinator.ReadArray(b, (*kbin.Reader).Int32)) })
	list(func(t *Topic) { t.Deleting = true })
	return sortedTopics(byID)
}

// Tombstones returns the records that delete the group, in the order that Kafka requires when it loads them.
func (g *Group) Tombstones() (records []coordinator.Record) {
	for _, k := range []keyType{keyCurrent, keyTarget, keyTargetEpoch, keyMember, keyTopics, keyEpoch} {
		if !k.hasMember() {
			records = append(records, coordinator.Record{Key: k.of(g.id)})
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(g.members)) {
			records = append(records, coordinator.Record{Key: k.of(g.id, id)})
		}
	}
	return records
}

func (k keyType) hasMember() bool { return k == keyMember || k == keyTarget || k == keyCurrent }

// Replay applies one record of the group, and reports whether the group still exists. If it returns an error, the group
// is unchanged. After compaction, the records of a member can appear in any order, so each of them creates the member
// if necessary.
func (g *Group) Replay(r coordinator.Record) (exists bool, err error) {
	k, err := coordinator.ReplayGroupRecord(r, keyType.hasMember, g.replayTombstone, g.read)
	deleted := err == nil && k == keyEpoch && r.Value == nil
	return !deleted, err
}

// memberOrNew returns a copy of a member, or a member that has only its ID.
func (g *Group) memberOrNew(id string) Member {
	if m := g.members[id]; m != nil {
		return *m
	}
	return Member{ID: id}
}

// read decodes a value and returns a function that applies it to the group.
func (g *Group) read(k keyType, memberID string, b *kbin.Reader) (apply func()) {
	h := g.header
	m := g.memberOrNew(memberID)
	switch k {
	case keyEpoch:
		h.Epoch, h.hash = b.Int32(), b.Int64()
	case keyTargetEpoch:
		h.TargetEpoch, h.targetMs = b.Int32(), coordinator.ReadTagged(b, (*kbin.Reader).Int64)
	case keyTopics:
		h.topics = readTopics(b)
	case keyMember:
		m.Metadata = Metadata{b.CompactNullableString(), b.CompactString(), b.CompactString(), consumer.TopicSet(coordinator.ReadArray(b, (*kbin.Reader).CompactString))}
	case keyTarget:
		m.Target = consumer.ReadAssignment(b, 0)
	case keyCurrent:
		m.Epoch, m.PreviousEpoch, _, m.Assigned = b.Int32(), b.Int32(), b.Int8(), consumer.ReadAssignment(b, 0)
	}
	return func() {
		g.header = h
		if k.hasMember() {
			g.put(m.ID, &m)
		}
	}
}

func (g *Group) replayTombstone(k keyType, memberID string) {
	m := g.memberOrNew(memberID)
	switch {
	case k == keyTopics:
		g.topics = nil
	case k == keyTargetEpoch: // compaction may have removed the group's own tombstone, and a new group has no such record
		g.TargetEpoch, g.targetMs = coordinator.FirstGroupEpoch, 0
	case !k.hasMember() || g.members[m.ID] == nil:
	case k == keyMember:
		g.put(m.ID, nil)
	case k == keyTarget:
		m.Target = nil
		g.put(m.ID, &m)
	case k == keyCurrent:
		m.Epoch, m.PreviousEpoch, m.Assigned = 0, 0, nil
		g.put(m.ID, &m)
	}
}

// RestoredEpoch is the epoch of a restored group, and the state epoch of its share partitions.
const RestoredEpoch = 1

// RestoredRecords returns the records of a group that has no members and has initialized the given topics.
func RestoredRecords(id string, topics []Topic) []coordinator.Record {
	var g Group
	g.Epoch, g.TargetEpoch = RestoredEpoch, RestoredEpoch
	return []coordinator.Record{
		{Key: keyEpoch.of(id), Value: g.epochValue()},
		{Key: keyTargetEpoch.of(id), Value: g.targetEpochValue()},
		{Key: keyTopics.of(id), Value: topicsValue(topics)},
	}
}
