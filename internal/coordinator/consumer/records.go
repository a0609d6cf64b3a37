package consumer

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// A keyType is the number at the start of a record key, before the group ID. All values have version 0 and use the
// flexible encoding.
type keyType int16

const (
	keyEpoch       keyType = 3  // ConsumerGroupMetadata
	keyLegacy      keyType = 4  // ConsumerGroupPartitionMetadata
	keyMember      keyType = 5  // ConsumerGroupMemberMetadata, with a member ID
	keyTargetEpoch keyType = 6  // ConsumerGroupTargetAssignmentMetadata
	keyTarget      keyType = 7  // ConsumerGroupTargetAssignmentMember, with a member ID
	keyCurrent     keyType = 8  // ConsumerGroupCurrentMemberAssignment, with a member ID
	keyPattern     keyType = 16 // ConsumerGroupRegularExpression, with the pattern
)

// IsKeyType reports whether k is the key type of a consumer group record.
func IsKeyType(k int16) bool {
	return keyType(k) >= keyEpoch && keyType(k) <= keyCurrent || keyType(k) == keyPattern
}

func (k keyType) of(names ...string) []byte { return coordinator.AppendKey(nil, int16(k), names...) }

func appendMs(b []byte, d time.Duration) []byte { return kbin.AppendInt32(b, int32(d.Milliseconds())) }

// epochValue encodes the group epoch with the topic hash, or the target epoch with its timestamp.
func epochValue(epoch int32, with int64) []byte {
	var tagged []byte
	if with != 0 {
		tagged = kbin.AppendInt64(nil, with)
	}
	return coordinator.EndStruct(kbin.AppendInt32(coordinator.NewValue(), epoch), tagged)
}

func (m *Metadata) value() []byte {
	b := coordinator.AppendNullableString(coordinator.NewValue(), m.InstanceID)
	b = coordinator.AppendNullableString(b, m.Rack)
	b = coordinator.AppendString(b, m.ClientID)
	b = coordinator.AppendString(b, m.ClientHost)
	b = coordinator.AppendArray(b, m.Topics, coordinator.AppendString)
	b = coordinator.AppendString(b, m.Pattern)
	b = appendMs(b, m.RebalanceTimeout)
	b = coordinator.AppendNullableString(b, m.Assignor)
	if m.Classic == nil {
		return coordinator.EndStruct(b, []byte{0}) // an explicit null, because null is not the field's default
	}
	classic := coordinator.AppendArray(appendMs([]byte{1}, m.Classic.SessionTimeout), m.Classic.Protocols, func(b []byte, p Protocol) []byte {
		return coordinator.EndStruct(kbin.AppendCompactBytes(coordinator.AppendString(b, p.Name), p.Metadata), nil)
	})
	return coordinator.EndStruct(b, coordinator.EndStruct(classic, nil))
}

// AppendAssignment appends a list of topic partitions, optionally with their assignment epochs.
func AppendAssignment(b []byte, a Assignment, withEpochs bool) []byte {
	var topics []Assignment
	for _, part := range a.Topics() {
		topics = append(topics, part)
	}
	return coordinator.AppendArray(b, topics, func(b []byte, part Assignment) []byte {
		var epochs []byte
		if withEpochs {
			epochs = coordinator.AppendArray(nil, part, func(b []byte, s AssignedPartition) []byte { return kbin.AppendInt32(b, s.Epoch) })
		}
		return coordinator.EndStruct(coordinator.AppendArray(kbin.AppendUuid(b, part[0].Topic), part.Indexes(), kbin.AppendInt32), epochs)
	})
}

func targetValue(a Assignment) []byte {
	return coordinator.EndStruct(AppendAssignment(coordinator.NewValue(), a, false), nil)
}

func (c *Current) value() []byte {
	b := append(kbin.AppendInt32(kbin.AppendInt32(coordinator.NewValue(), c.Epoch), c.PreviousEpoch), byte(c.State))
	return coordinator.EndStruct(AppendAssignment(AppendAssignment(b, c.Assigned, true), c.Revoking, true), nil)
}

// value encodes r. It returns nil, a tombstone, if r is nil.
func (r *Resolved) value() []byte {
	if r == nil {
		return nil
	}
	b := coordinator.AppendArray(coordinator.NewValue(), r.Topics, coordinator.AppendString)
	return coordinator.EndStruct(kbin.AppendInt64(kbin.AppendInt64(b, r.Offset), r.TimeMs), nil)
}

// Tombstones returns the records that delete the group, in the order that Kafka requires when it loads them.
func (g *Group) Tombstones() (records []coordinator.Record) {
	one := func(key []byte) { records = append(records, coordinator.Record{Key: key}) }
	each := func(k keyType, names []string) {
		for _, name := range names {
			one(k.of(g.id, name))
		}
	}
	members := slices.Sorted(maps.Keys(g.members))
	each(keyCurrent, members)
	each(keyTarget, members)
	one(keyTargetEpoch.of(g.id))
	each(keyMember, members)
	each(keyPattern, slices.Sorted(maps.Keys(g.resolved)))
	one(keyLegacy.of(g.id))
	one(keyEpoch.of(g.id))
	return records
}
