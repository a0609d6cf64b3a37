package streams

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// A keyType is the number at the start of a record key, before the group ID. All values have version 0 and use the
// flexible encoding.
type keyType int16

const (
	keyEpoch       keyType = 17 // StreamsGroupMetadata
	keyMember      keyType = 19 // StreamsGroupMemberMetadata, with a member ID
	keyTargetEpoch keyType = 20 // StreamsGroupTargetAssignmentMetadata
	keyTarget      keyType = 21 // StreamsGroupTargetAssignmentMember, with a member ID
	keyCurrent     keyType = 22 // StreamsGroupCurrentMemberAssignment, with a member ID
	keyTopology    keyType = 23 // StreamsGroupTopology
)

// IsKeyType reports whether k is the key type of a streams group record. Kafka no longer reads type 18, which only its
// early access release wrote.
func IsKeyType(k int16) bool {
	return keyType(k) == keyEpoch || keyType(k) >= keyMember && keyType(k) <= keyTopology
}

func (k keyType) of(names ...string) []byte { return coordinator.AppendKey(nil, int16(k), names...) }

func appendKeyValue(b []byte, kv KeyValue) []byte {
	return coordinator.EndStruct(coordinator.AppendString(coordinator.AppendString(b, kv.Key), kv.Value))
}

func (r *epochRecord) value() []byte {
	optional := func(epoch int32) []byte {
		if epoch == -1 {
			return nil
		}
		return kbin.AppendInt32(nil, epoch)
	}
	b := kbin.AppendInt64(kbin.AppendInt32(coordinator.NewValue(), r.Epoch), r.hash)
	return coordinator.EndStruct(b, optional(r.validated), coordinator.AppendArray(nil, r.configs, appendKeyValue), optional(r.storedDescription), optional(r.failedDescription))
}

func targetEpochValue(epoch int32, timeMs int64) []byte {
	var tagged []byte
	if timeMs != 0 {
		tagged = kbin.AppendInt64(nil, timeMs)
	}
	return coordinator.EndStruct(kbin.AppendInt32(coordinator.NewValue(), epoch), tagged)
}

// value encodes the member's record of type k.
func (m *Member) value(k keyType) []byte {
	switch k {
	case keyTarget:
		return coordinator.EndStruct(appendTasks(coordinator.NewValue(), m.Target, false))
	case keyCurrent:
		b := append(kbin.AppendInt32(kbin.AppendInt32(coordinator.NewValue(), m.Epoch), m.PreviousEpoch), byte(m.State))
		return coordinator.EndStruct(appendTasks(appendTasks(b, m.Assigned, true), m.Revoking, true))
	}
	b := coordinator.AppendNullableString(coordinator.AppendNullableString(coordinator.NewValue(), m.InstanceID), m.Rack)
	b = coordinator.AppendString(coordinator.AppendString(b, m.ClientID), m.ClientHost)
	b = kbin.AppendInt32(kbin.AppendInt32(b, int32(m.RebalanceTimeout.Milliseconds())), m.TopologyEpoch)
	b = coordinator.AppendString(b, m.ProcessID)
	if m.Endpoint == nil {
		b = kbin.AppendInt8(b, -1)
	} else {
		b = coordinator.EndStruct(kbin.AppendUint16(coordinator.AppendString(append(b, 1), m.Endpoint.Host), m.Endpoint.Port))
	}
	return coordinator.EndStruct(coordinator.AppendArray(b, m.Tags, appendKeyValue))
}

// appendTasks appends one list for each role. Only active tasks can have epochs.
func appendTasks(b []byte, tasks Tasks, withEpochs bool) []byte {
	for role := range roles {
		var parts []Tasks
		for _, part := range tasks.In(role).Subtopologies() {
			parts = append(parts, part)
		}
		b = coordinator.AppendArray(b, parts, func(b []byte, part Tasks) []byte {
			var epochs []byte
			if withEpochs && role == Active {
				epochs = coordinator.AppendArray(nil, part, func(b []byte, t AssignedTask) []byte { return kbin.AppendInt32(b, t.Epoch) })
			}
			return coordinator.EndStruct(coordinator.AppendArray(coordinator.AppendString(b, part[0].Subtopology), part.Partitions(), kbin.AppendInt32), epochs)
		})
	}
	return b
}

func (t *Topology) value() []byte {
	return coordinator.EndStruct(coordinator.AppendArray(kbin.AppendInt32(coordinator.NewValue(), t.Epoch), t.Subtopologies, appendSubtopology))
}

func appendSubtopology(b []byte, s Subtopology) []byte {
	b = coordinator.AppendString(b, s.ID)
	b = coordinator.AppendArray(b, s.Sources, coordinator.AppendString)
	b = coordinator.AppendArray(b, s.SourcePatterns, coordinator.AppendString)
	b = coordinator.AppendArray(b, s.Changelogs, appendInternalTopic)
	b = coordinator.AppendArray(b, s.RepartitionSinks, coordinator.AppendString)
	b = coordinator.AppendArray(b, s.RepartitionSources, appendInternalTopic)
	return coordinator.EndStruct(coordinator.AppendArray(b, s.Copartitioned, func(b []byte, g CopartitionGroup) []byte {
		for _, indexes := range [][]int16{g.Sources, g.SourcePatterns, g.RepartitionSources} {
			b = coordinator.AppendArray(b, indexes, kbin.AppendInt16)
		}
		return coordinator.EndStruct(b)
	}))
}

func appendInternalTopic(b []byte, t InternalTopic) []byte {
	b = kbin.AppendInt16(kbin.AppendInt32(coordinator.AppendString(b, t.Name), t.Partitions), t.ReplicationFactor)
	return coordinator.EndStruct(coordinator.AppendArray(b, t.Configs, appendKeyValue))
}

// Tombstones returns the records that delete the group, in the order that Kafka requires when it loads them.
func (g *Group) Tombstones() (records []coordinator.Record) {
	members := slices.Sorted(maps.Keys(g.members))
	for _, k := range []keyType{keyCurrent, keyTarget, keyTargetEpoch, keyMember, keyEpoch, keyTopology} {
		if !k.hasMember() {
			records = append(records, coordinator.Record{Key: k.of(g.id)})
			continue
		}
		for _, id := range members {
			records = append(records, coordinator.Record{Key: k.of(g.id, id)})
		}
	}
	return records
}

func (k keyType) hasMember() bool { return k == keyMember || k == keyTarget || k == keyCurrent }
