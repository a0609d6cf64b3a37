package api

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file encodes Metadata responses without kmsg's structs, which would take several allocations for each topic.

// metadataFlexibleSince is the first version of Metadata with compact lengths and tagged fields.
const metadataFlexibleSince = 9

func (m *metadataBuilder) flexible() bool { return m.version >= metadataFlexibleSince }

// appendHead appends the fields before the first topic. The throttle time is left at zero.
func (m *metadataBuilder) appendHead(b []byte, resp *kmsg.MetadataResponse, topics int) []byte {
	if m.version >= 3 {
		b = appendInt32(b, 0)
	}
	b = wire.AppendArrayLen(b, len(resp.Brokers), m.flexible())
	for i := range resp.Brokers {
		broker := &resp.Brokers[i]
		b = appendInt32(wire.AppendString(appendInt32(b, broker.NodeID), broker.Host, m.flexible()), broker.Port)
		if m.version >= 1 {
			b = wire.AppendNullableString(b, broker.Rack, m.flexible())
		}
		b = endStruct(b, m.flexible())
	}
	if m.version >= 2 {
		b = wire.AppendNullableString(b, resp.ClusterID, m.flexible())
	}
	if m.version >= 1 {
		b = appendInt32(b, resp.ControllerID)
	}
	return wire.AppendArrayLen(b, topics, m.flexible())
}

// appendTail appends the fields after the last topic.
func (m *metadataBuilder) appendTail(b []byte, resp *kmsg.MetadataResponse) []byte {
	if m.version >= 8 && m.version <= 10 {
		b = appendInt32(b, resp.AuthorizedOperations)
	}
	if m.version >= 13 {
		b = binary.BigEndian.AppendUint16(b, uint16(resp.ErrorCode))
	}
	if !m.flexible() {
		return b
	}
	return resp.UnknownTags.AppendEach(binary.AppendUvarint(b, uint64(resp.UnknownTags.Len())))
}

// A describedTopic is one topic of a response.
type describedTopic struct {
	name       *string
	id         [16]byte
	errorCode  int16
	internal   bool
	operations int32
	partitions []*metadata.Partition
}

func describeTopic(t *metadata.Topic, operations int32) describedTopic {
	return describedTopic{name: &t.Name, id: t.ID, internal: topic.IsInternal(t.Name), operations: operations, partitions: t.Partitions}
}

// sizeMax returns an upper limit on the encoded size, in any version.
func (t *describedTopic) sizeMax() int {
	const topicFields, partitionFields = 32, 27
	size := topicFields + len(textOf(t.name))
	for _, p := range t.partitions {
		size += partitionFields + 4*(2*len(p.Replicas)+len(p.ISR))
	}
	return size
}

// appendTopic appends a topic, and adds the errors of its partitions to failed.
func (m *metadataBuilder) appendTopic(b []byte, t *describedTopic, failed *partitionErrors) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(t.errorCode))
	b = wire.AppendNullableString(b, t.name, m.flexible())
	if m.version >= 10 {
		b = append(b, t.id[:]...)
	}
	switch {
	case m.version < 1:
	case t.internal:
		b = append(b, 1)
	default:
		b = append(b, 0)
	}
	b = wire.AppendArrayLen(b, len(t.partitions), m.flexible())
	for i, p := range t.partitions {
		b = m.appendPartition(b, int32(i), p, failed)
	}
	if m.version >= 8 {
		b = appendInt32(b, t.operations)
	}
	return endStruct(b, m.flexible())
}

// setOperations replaces the authorized operations of the topic with which b ends. The version must have that field.
func (m *metadataBuilder) setOperations(b []byte, operations int32) {
	at := len(b) - 4
	if m.flexible() {
		at--
	}
	binary.BigEndian.PutUint32(b[at:], uint32(operations))
}

func (m *metadataBuilder) appendPartition(b []byte, number int32, p *metadata.Partition, failed *partitionErrors) []byte {
	const usual = 4 // replicas; lists of up to this length stay on the stack
	code, leader, replicas, isr := m.leaderError(p), p.Leader, p.Replicas, p.ISR
	if code != 0 {
		leader = metadata.NoLeader
	}
	if m.version == 0 { // version 0 clients fail on replicas that are missing from the broker list
		replicas, isr = m.appendUnfenced(make([]int32, 0, usual), replicas), m.appendUnfenced(make([]int32, 0, usual), isr)
		if code == 0 && (len(replicas) < len(p.Replicas) || len(isr) < len(p.ISR)) {
			code = kerr.ReplicaNotAvailable.Code
		}
	}
	if code != 0 {
		failed.add(code)
	}
	b = appendInt32(appendInt32(appendInt16(b, code), number), leader)
	if m.version >= 7 {
		b = appendInt32(b, p.LeaderEpoch)
	}
	b = m.appendBrokerIDs(m.appendBrokerIDs(b, replicas), isr)
	if m.version >= 5 {
		b = m.appendBrokerIDs(b, m.appendOffline(make([]int32, 0, usual), p))
	}
	return endStruct(b, m.flexible())
}

func (m *metadataBuilder) appendBrokerIDs(b []byte, ids []int32) []byte {
	b = wire.AppendArrayLen(b, len(ids), m.flexible())
	for _, id := range ids {
		b = appendInt32(b, id)
	}
	return b
}

// partitionErrors counts the error codes of partitions, for the request statistics.
type partitionErrors struct{ leaderNotAvailable, listenerNotFound, replicaNotAvailable int32 }

func (e *partitionErrors) add(code int16) {
	switch code {
	case kerr.LeaderNotAvailable.Code:
		e.leaderNotAvailable++
	case kerr.ListenerNotFound.Code:
		e.listenerNotFound++
	case kerr.ReplicaNotAvailable.Code:
		e.replicaNotAvailable++
	}
}

func (e *partitionErrors) addAll(other partitionErrors) {
	e.leaderNotAvailable += other.leaderNotAvailable
	e.listenerNotFound += other.listenerNotFound
	e.replicaNotAvailable += other.replicaNotAvailable
}

func (e *partitionErrors) countIn(stats *requestStats) {
	stats.countErrors(kerr.LeaderNotAvailable.Code, int(e.leaderNotAvailable))
	stats.countErrors(kerr.ListenerNotFound.Code, int(e.listenerNotFound))
	stats.countErrors(kerr.ReplicaNotAvailable.Code, int(e.replicaNotAvailable))
}
