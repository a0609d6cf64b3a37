package consumer

import (
	"bytes"
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// Replay applies one record of the group, and reports whether the group still exists. If it returns an error, the group
// is unchanged. After compaction, the records of a member can appear in any order, so each of them creates the member
// if necessary.
func (g *Group) Replay(r coordinator.Record) (exists bool, err error) {
	k, err := coordinator.ReplayGroupRecord(r, keyType.hasName, g.replayTombstone, g.read)
	deleted := err == nil && k == keyEpoch && r.Value == nil
	return !deleted, err
}

// hasName reports whether a key has a member ID or a regular expression after the group's ID.
func (k keyType) hasName() bool { return k != keyEpoch && k != keyLegacy && k != keyTargetEpoch }

func (g *Group) replayTombstone(k keyType, name string) {
	switch m := g.members[name]; {
	case k == keyLegacy:
		g.legacy = false
	case k == keyTargetEpoch: // compaction may have removed the group's own tombstone, and a new group has no such record
		g.TargetEpoch, g.targetMs = coordinator.FirstGroupEpoch, 0
	case k == keyPattern:
		g.resolve(name, nil)
	case k == keyMember:
		g.put(name, nil)
	case k == keyTarget && m != nil:
		g.put(name, &Member{name, m.Metadata, nil, m.Current})
	case k == keyCurrent && m != nil:
		g.put(name, &Member{name, m.Metadata, m.Target, Current{}})
	}
}

// read decodes a value and returns a function that applies it to the group.
func (g *Group) read(k keyType, name string, b *kbin.Reader) (apply func()) {
	m := *cmp.Or(g.members[name], NewMember(name))
	switch k {
	case keyLegacy:
		return func() { g.legacy = true }
	case keyEpoch:
		epoch, hash := b.Int32(), coordinator.ReadTagged(b, (*kbin.Reader).Int64)
		return func() { g.Epoch, g.hash = epoch, hash }
	case keyTargetEpoch:
		epoch, timeMs := b.Int32(), coordinator.ReadTagged(b, (*kbin.Reader).Int64)
		return func() { g.TargetEpoch, g.targetMs = epoch, timeMs }
	case keyPattern:
		r := &Resolved{readTopics(b), b.Int64(), b.Int64()}
		return func() { g.resolve(name, r) }
	case keyMember:
		m.Metadata = readMetadata(b)
	case keyTarget:
		m.Target = ReadAssignment(b, 0)
	case keyCurrent:
		m.Epoch, m.PreviousEpoch, m.State = b.Int32(), b.Int32(), MemberState(b.Int8())
		m.Assigned, m.Revoking = ReadAssignment(b, max(m.Epoch, 0)), ReadAssignment(b, max(m.Epoch, 0))
	}
	return func() { g.put(name, &m) }
}

func readInts(b *kbin.Reader) []int32 { return coordinator.ReadArray(b, (*kbin.Reader).Int32) }
func readTopics(b *kbin.Reader) []string {
	return TopicSet(coordinator.ReadArray(b, (*kbin.Reader).CompactString))
}
func readMs(b *kbin.Reader) time.Duration { return time.Duration(b.Int32()) * time.Millisecond }

func readMetadata(b *kbin.Reader) *Metadata {
	return &Metadata{
		InstanceID: b.CompactNullableString(), Rack: b.CompactNullableString(), ClientID: b.CompactString(), ClientHost: b.CompactString(),
		Topics: readTopics(b), Pattern: *cmp.Or(b.CompactNullableString(), new("")), RebalanceTimeout: readMs(b),
		Assignor: b.CompactNullableString(), Classic: coordinator.ReadTagged(b, readClassic),
	}
}

func readClassic(b *kbin.Reader) *Classic {
	if b.Int8() <= 0 {
		return nil
	}
	c := &Classic{readMs(b), coordinator.ReadArray(b, func(b *kbin.Reader) Protocol {
		p := Protocol{b.CompactString(), bytes.Clone(b.CompactBytes())}
		coordinator.SkipTagged(b)
		return p
	})}
	if len(c.Protocols) == 0 {
		return nil
	}
	return c
}

// ReadAssignment reads a list of topic partitions. Partitions for which the record has no assignment epoch get epoch.
func ReadAssignment(b *kbin.Reader, epoch int32) (a Assignment) {
	for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
		part := Assignment{}.With(b.Uuid(), readInts(b)).WithEpoch(epoch)
		if epochs := coordinator.ReadTagged(b, readInts); len(epochs) == len(part) {
			for i := range part {
				part[i].Epoch = epochs[i]
			}
		}
		a = append(a, part...)
	}
	return a.Sorted()
}
