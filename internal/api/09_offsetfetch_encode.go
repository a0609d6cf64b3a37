package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An offsetFetchEncoder encodes an OffsetFetch response, and counts its errors.
type offsetFetchEncoder struct {
	version  int16
	flexible bool
	stats    *requestStats
}

// fetchedGroupsSize returns an upper limit on the size of a response, in any version.
func fetchedGroupsSize(groups []fetchedGroup) int {
	const responseFields, groupFields, topicFields, partitionFields = 10, 13, 22, 24
	size := responseFields
	for _, g := range groups {
		size += groupFields + len(g.id)
		for _, t := range g.Topics {
			size += topicFields + len(t.Topic)
			for i := range t.Offsets {
				size += partitionFields + len(t.Offsets[i].Metadata)
			}
		}
		for _, t := range g.failed {
			size += topicFields + len(t.Topic) + partitionFields*len(t.Partitions)
		}
	}
	return size
}

// appendResponse leaves the throttle time at zero. Before version 8, there must be exactly one group.
func (e *offsetFetchEncoder) appendResponse(b []byte, groups []fetchedGroup) []byte {
	if e.version >= 3 {
		b = appendInt32(b, 0)
	}
	if e.version < 8 {
		return e.appendGroup(b, &groups[0])
	}
	b = wire.AppendArrayLen(b, len(groups), e.flexible)
	for i := range groups {
		b = e.appendGroup(wire.AppendString(b, groups[i].id, e.flexible), &groups[i])
	}
	return endStruct(b, e.flexible)
}

// appendGroup appends the fields after the ID of a group.
func (e *offsetFetchEncoder) appendGroup(b []byte, g *fetchedGroup) []byte {
	b = wire.AppendArrayLen(b, len(g.Topics)+len(g.failed), e.flexible)
	for _, t := range g.Topics {
		b = e.beginTopic(b, t.Topic, t.ID, len(t.Offsets))
		for i := range t.Offsets {
			o, code := &t.Offsets[i], int16(0)
			if o.Err != nil {
				code = errcode.OfGroup(o.Err)
			} else if e.version == 0 && o.Offset < 0 { // as in Kafka, where this version read from ZooKeeper
				code = kerr.UnknownTopicOrPartition.Code
			}
			b = e.appendPartition(b, o, code)
		}
		b = endStruct(b, e.flexible)
	}
	for _, t := range g.failed {
		b = e.beginTopic(b, t.Topic, t.TopicID, len(t.Partitions))
		for _, p := range t.Partitions {
			b = e.appendPartition(b, new(group.NoOffset(p)), t.errorCode)
		}
		b = endStruct(b, e.flexible)
	}
	e.stats.countError(g.errorCode)
	if e.version >= 2 {
		b = appendInt16(b, g.errorCode)
	}
	return endStruct(b, e.flexible)
}

func (e *offsetFetchEncoder) beginTopic(b []byte, name string, id uuid.UUID, partitions int) []byte {
	if e.version >= 10 {
		b = append(b, id[:]...)
	} else {
		b = wire.AppendString(b, name, e.flexible)
	}
	return wire.AppendArrayLen(b, partitions, e.flexible)
}

func (e *offsetFetchEncoder) appendPartition(b []byte, o *group.PartitionOffset, code int16) []byte {
	e.stats.countError(code)
	b = appendInt64(appendInt32(b, o.Partition), o.Offset)
	if e.version >= 5 {
		b = appendInt32(b, o.LeaderEpoch)
	}
	return endStruct(appendInt16(wire.AppendString(b, o.Metadata, e.flexible), code), e.flexible)
}
