package streams

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// Replay applies one record of the group, and reports whether the group still exists. If it returns an error, the group
// is unchanged. After compaction, the records of a member can appear in any order, so each of them creates the member
// if necessary.
func (g *Group) Replay(r coordinator.Record) (exists bool, err error) {
	k, err := coordinator.ReplayGroupRecord(r, keyType.hasMember, g.replayTombstone, g.read)
	deleted := err == nil && k == keyEpoch && r.Value == nil
	return !deleted, err
}

func (g *Group) replayTombstone(k keyType, name string) {
	switch old := g.members[name]; {
	case k == keyTopology:
		g.Topology = nil
	case k == keyTargetEpoch: // compaction may have removed the group's own tombstone, and a new group has no such record
		g.TargetEpoch, g.targetMs = coordinator.FirstGroupEpoch, 0
	case k == keyMember:
		g.put(name, nil)
	case k == keyTarget && old != nil:
		g.put(name, &Member{ID: name, Metadata: old.Metadata, Current: old.Current})
	case k == keyCurrent && old != nil:
		g.put(name, &Member{ID: name, Metadata: old.Metadata, Target: old.Target, State: Stable})
	}
}

// read decodes a value and returns a function that applies it to the group.
func (g *Group) read(k keyType, name string, b *kbin.Reader) (apply func()) {
	m := *cmp.Or(g.members[name], NewMember(name))
	switch k {
	case keyEpoch:
		r := epochRecord{Epoch: b.Int32(), hash: b.Int64(), validated: -1, storedDescription: -1, failedDescription: -1}
		readTagged(b,
			func(b *kbin.Reader) { r.validated = b.Int32() }, func(b *kbin.Reader) { r.configs = coordinator.ReadArray(b, readKeyValue) },
			func(b *kbin.Reader) { r.storedDescription = b.Int32() }, func(b *kbin.Reader) { r.failedDescription = b.Int32() })
		slices.SortFunc(r.configs, compareKeys)
		return func() { g.epochRecord = r }
	case keyTargetEpoch:
		epoch, timeMs := b.Int32(), int64(0)
		readTagged(b, func(b *kbin.Reader) { timeMs = b.Int64() })
		return func() { g.TargetEpoch, g.targetMs = epoch, timeMs }
	case keyTopology:
		epoch, subtopologies := b.Int32(), coordinator.ReadArray(b, readSubtopology)
		return func() { g.Topology = NewTopology(epoch, subtopologies) }
	case keyMember:
		m.Metadata = readMetadata(b)
	case keyTarget:
		m.Target = append(Tasks{}, readTasks(b, 0)...)
	case keyCurrent:
		m.Epoch, m.PreviousEpoch, m.State = b.Int32(), b.Int32(), MemberState(b.Int8())
		m.Assigned, m.Revoking = readTasks(b, max(m.Epoch, 0)), readTasks(b, max(m.Epoch, 0))
	}
	return func() { g.put(name, &m) }
}

// readTagged reads the tagged fields at the end of a struct. It passes each to the function whose index is its tag, and
// skips the others.
func readTagged(b *kbin.Reader, read ...func(*kbin.Reader)) {
	for n := b.Uvarint(); n > 0 && b.Ok(); n-- {
		tag, field := b.Uvarint(), kbin.Reader{Src: b.Span(int(b.Uvarint()))}
		if tag < uint32(len(read)) {
			read[tag](&field)
		}
		if !field.Ok() {
			*b = field
		}
	}
}

// ended skips the tagged fields of the struct v, which has just been read, and returns v.
func ended[T any](b *kbin.Reader, v T) T {
	readTagged(b)
	return v
}

func readStrings(b *kbin.Reader) []string {
	return coordinator.ReadArray(b, (*kbin.Reader).CompactString)
}
func readIndexes(b *kbin.Reader) []int16 { return coordinator.ReadArray(b, (*kbin.Reader).Int16) }

func readKeyValue(b *kbin.Reader) KeyValue {
	return ended(b, KeyValue{b.CompactString(), b.CompactString()})
}

func readMetadata(b *kbin.Reader) *Metadata {
	m := &Metadata{
		InstanceID: b.CompactNullableString(), Rack: b.CompactNullableString(), ClientID: b.CompactString(), ClientHost: b.CompactString(),
		RebalanceTimeout: time.Duration(b.Int32()) * time.Millisecond, TopologyEpoch: b.Int32(), ProcessID: b.CompactString(),
	}
	if b.Int8() >= 0 {
		m.Endpoint = ended(b, &Endpoint{b.CompactString(), b.Uint16()})
	}
	m.Tags = coordinator.ReadArray(b, readKeyValue)
	slices.SortFunc(m.Tags, compareKeys)
	return m
}

// readTasks reads one list for each role. Active tasks for which the record has no assignment epoch get epoch.
func readTasks(b *kbin.Reader, epoch int32) (tasks Tasks) {
	for role := range roles {
		for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
			part := Tasks{}.With(role, b.CompactString(), coordinator.ReadArray(b, (*kbin.Reader).Int32))
			var epochs []int32
			readTagged(b, func(b *kbin.Reader) { epochs = coordinator.ReadArray(b, (*kbin.Reader).Int32) })
			for i := range part {
				switch {
				case role != Active:
				case len(epochs) == len(part):
					part[i].Epoch = epochs[i]
				default:
					part[i].Epoch = epoch
				}
			}
			tasks = append(tasks, part...)
		}
	}
	return tasks.Sorted()
}

func readSubtopology(b *kbin.Reader) Subtopology {
	return ended(b, Subtopology{
		ID: b.CompactString(), Sources: readStrings(b), SourcePatterns: readStrings(b), Changelogs: coordinator.ReadArray(b, readInternalTopic),
		RepartitionSinks: readStrings(b), RepartitionSources: coordinator.ReadArray(b, readInternalTopic),
		Copartitioned: coordinator.ReadArray(b, func(b *kbin.Reader) CopartitionGroup {
			return ended(b, CopartitionGroup{readIndexes(b), readIndexes(b), readIndexes(b)})
		}),
	})
}

func readInternalTopic(b *kbin.Reader) InternalTopic {
	return ended(b, InternalTopic{b.CompactString(), b.Int32(), b.Int16(), coordinator.ReadArray(b, readKeyValue)})
}
