package consumer

import (
	"bytes"
	"cmp"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// Replay applies a record of the group, and reports whether the group is still there. With an error nothing has changed.
// Compaction leaves records in any order, so each makes the member that it speaks of.
func (g *Group) Replay(r coordinator.Record) (exists bool, err error) {
	key := kbin.Reader{Src: r.Key}
	k, _, name := keyType(key.Int16()), key.UnsafeString(), ""
	if k != keyEpoch && k != keyLegacy && k != keyTargetEpoch {
		name = key.String()
	}
	if !key.Ok() {
		return true, fmt.Errorf("key of type %d: %w", k, key.Complete())
	}
	if r.Value == nil {
		g.forget(k, name)
		return k != keyEpoch, nil
	}
	b := &kbin.Reader{Src: r.Value}
	if version := b.Int16(); version != 0 {
		return true, fmt.Errorf("value of type %d and version %d, only 0 is known", k, version)
	}
	apply := g.read(k, name, b)
	if !b.Ok() {
		return true, fmt.Errorf("value of type %d: %w", k, b.Complete())
	}
	apply()
	return true, nil
}

func (g *Group) forget(k keyType, name string) {
	switch m := g.members[name]; {
	case k == keyLegacy:
		g.legacy = false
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

// read returns what applies a value.
func (g *Group) read(k keyType, name string, b *kbin.Reader) (apply func()) {
	m := *cmp.Or(g.members[name], NewMember(name))
	switch k {
	case keyLegacy:
		return func() { g.legacy = true }
	case keyEpoch:
		epoch, hash := b.Int32(), readTagged(b, (*kbin.Reader).Int64)
		return func() { g.Epoch, g.hash = epoch, hash }
	case keyTargetEpoch:
		epoch, timeMs := b.Int32(), readTagged(b, (*kbin.Reader).Int64)
		return func() { g.TargetEpoch, g.targetMs = epoch, timeMs }
	case keyPattern:
		r := &Resolved{readTopics(b), b.Int64(), b.Int64()}
		return func() { g.resolve(name, r) }
	case keyMember:
		m.Metadata = readMetadata(b)
	case keyTarget:
		m.Target = readAssignment(b, 0)
	case keyCurrent:
		m.Epoch, m.PreviousEpoch, m.State = b.Int32(), b.Int32(), MemberState(b.Int8())
		m.Assigned, m.Revoking = readAssignment(b, max(m.Epoch, 0)), readAssignment(b, max(m.Epoch, 0))
	}
	return func() { g.put(name, &m) }
}

// readTagged reads the tagged fields that end a struct, and returns that of tag 0, or the zero value.
func readTagged[T any](b *kbin.Reader, read func(*kbin.Reader) T) (v T) {
	for n := b.Uvarint(); n > 0 && b.Ok(); n-- {
		tag, field := b.Uvarint(), kbin.Reader{Src: b.Span(int(b.Uvarint()))}
		if tag == 0 {
			v = read(&field)
		}
		if !field.Ok() {
			*b = field
		}
	}
	return v
}

// readArray grows with what it reads, so that a false count costs nothing.
func readArray[T any](b *kbin.Reader, element func(*kbin.Reader) T) (list []T) {
	for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
		list = append(list, element(b))
	}
	return list
}

func readInts(b *kbin.Reader) []int32     { return readArray(b, (*kbin.Reader).Int32) }
func readTopics(b *kbin.Reader) []string  { return TopicSet(readArray(b, (*kbin.Reader).CompactString)) }
func readMs(b *kbin.Reader) time.Duration { return time.Duration(b.Int32()) * time.Millisecond }

func readMetadata(b *kbin.Reader) *Metadata {
	return &Metadata{
		InstanceID: b.CompactNullableString(), Rack: b.CompactNullableString(), ClientID: b.CompactString(), ClientHost: b.CompactString(),
		Topics: readTopics(b), Pattern: *cmp.Or(b.CompactNullableString(), new("")), RebalanceTimeout: readMs(b),
		Assignor: b.CompactNullableString(), Classic: readTagged(b, readClassic),
	}
}

func readClassic(b *kbin.Reader) *Classic {
	if b.Int8() <= 0 {
		return nil
	}
	c := &Classic{readMs(b), readArray(b, func(b *kbin.Reader) Protocol {
		p := Protocol{b.CompactString(), bytes.Clone(b.CompactBytes())}
		readTagged(b, (*kbin.Reader).Ok) // none is known
		return p
	})}
	if len(c.Protocols) == 0 {
		return nil
	}
	return c
}

// readAssignment gives partitions an epoch that have none in the record.
func readAssignment(b *kbin.Reader, epoch int32) (a Assignment) {
	for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
		part := Assignment{}.With(b.Uuid(), readInts(b)).Since(epoch)
		if epochs := readTagged(b, readInts); len(epochs) == len(part) {
			for i := range part {
				part[i].Epoch = epochs[i]
			}
		}
		a = append(a, part...)
	}
	return a.Sorted()
}
