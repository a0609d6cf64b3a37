package group

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/extension"
)

// A keyType is the number at the start of a record key in __consumer_offsets.
type keyType int16

const (
	keyOffsetLegacy keyType = 0 // read, but never written
	keyOffset       keyType = 1
	keyGroup        keyType = 2
	keyParkedOffset keyType = extension.ParkedOffsetType
)

// The value versions that gregor writes, and the latest ones that it can read.
const (
	groupVersion        = 3
	groupVersionMax     = 4
	offsetVersion       = 4
	offsetVersionExpiry = 1 // the only version that has an expiry time
	offsetVersionMax    = 4
)

func parseKeyType(key []byte) (keyType, error) {
	if len(key) < 2 {
		return 0, fmt.Errorf("record key is too short (%d bytes)", len(key))
	}
	return keyType(binary.BigEndian.Uint16(key)), nil
}

// The usual sizes of an offset's key and value without their strings. They only size buffers.
const offsetKeyOverhead, offsetValueOverhead = 10, 58

func offsetKey(group, topic string, partition int32) []byte {
	return appendOffsetKey(make([]byte, 0, offsetKeyOverhead+len(group)+len(topic)), group, topic, partition)
}

func appendOffsetKey(b []byte, group, topic string, partition int32) []byte {
	k := kmsg.OffsetCommitKey{Version: int16(keyOffset), Group: group, Topic: topic, Partition: partition}
	if strings.HasPrefix(topic, hiddenPrefix) {
		k.Version = int16(keyParkedOffset)
	}
	return k.AppendTo(b)
}

func offsetRecord(group, topic string, partition int32, o *offset) coordinator.Record {
	return coordinator.Record{Key: offsetKey(group, topic, partition), Value: o.appendTo(make([]byte, 0, offsetValueOverhead+len(o.metadata)))}
}

func offsetTombstone(group, topic string, partition int32) coordinator.Record {
	return coordinator.Record{Key: offsetKey(group, topic, partition)}
}

func checkVersion(value []byte, latest int16) error {
	if len(value) < 2 {
		return fmt.Errorf("record value is too short (%d bytes)", len(value))
	}
	if v := int16(binary.BigEndian.Uint16(value)); v < 0 || v > latest {
		return fmt.Errorf("record value has unsupported version %d; the latest supported version is %d", v, latest)
	}
	return nil
}

func groupKey(group string) []byte {
	k := kmsg.GroupMetadataKey{Version: int16(keyGroup), Group: group}
	return k.AppendTo(nil)
}

// record encodes a classic group, with the given assignments for its members. A group that owes a rebalance is stored
// without a leader, which Kafka accepts.
func (g *group) record(assignments map[string][]byte) coordinator.Record {
	v := kmsg.GroupMetadataValue{
		Version: groupVersion, ProtocolType: g.protocolType, Generation: g.generation,
		Protocol: orNull(g.protocol), Leader: orNull(g.leader), CurrentStateTimestamp: g.since,
	}
	if g.state == PreparingRebalance {
		v.Leader = nil
	}
	for _, m := range g.members {
		v.Members = append(v.Members, kmsg.GroupMetadataValueMember{
			MemberID: m.id, InstanceID: m.instanceID, ClientID: m.clientID, ClientHost: m.clientHost,
			RebalanceTimeoutMillis: int32(m.rebalanceTimeout.Milliseconds()),
			SessionTimeoutMillis:   int32(m.sessionTimeout.Milliseconds()),
			Subscription:           m.metadata(g.protocol),
			Assignment:             orEmpty(assignments[m.id]),
		})
	}
	return coordinator.Record{Key: groupKey(g.id), Value: v.AppendTo(nil)}
}

// parseGroup decodes the value of a classic group's record.
func parseGroup(id string, value []byte) (*group, error) {
	v := kmsg.NewGroupMetadataValue()
	if err := checkVersion(value, groupVersionMax); err != nil {
		return nil, err
	}
	if err := v.ReadFrom(value); err != nil {
		return nil, err
	}
	g := newGroup(id)
	g.generation, g.protocolType, g.since = v.Generation, v.ProtocolType, v.CurrentStateTimestamp
	g.protocol, g.hasLoadedGeneration = orBlank(v.Protocol), true
	for i := range v.Members {
		if g.byID[v.Members[i].MemberID] != nil {
			return nil, fmt.Errorf("the record of group %q lists member %q twice", id, v.Members[i].MemberID)
		}
		g.add(parseMember(&v.Members[i], g.protocol))
	}
	if leader := orBlank(v.Leader); g.byID[leader] != nil {
		g.leader = leader
	}
	switch {
	case len(g.members) == 0:
	case v.Leader == nil:
		g.state = PreparingRebalance
	default:
		g.state = Stable
	}
	return g, nil
}

func parseMember(v *kmsg.GroupMetadataValueMember, protocol string) *member {
	m := &member{
		id: v.MemberID, instanceID: v.InstanceID, clientID: v.ClientID, clientHost: v.ClientHost,
		sessionTimeout:   time.Duration(v.SessionTimeoutMillis) * time.Millisecond,
		rebalanceTimeout: time.Duration(v.RebalanceTimeoutMillis) * time.Millisecond,
		protocols:        []Protocol{{Name: protocol, Metadata: append([]byte{}, v.Subscription...)}},
		assignment:       append([]byte{}, v.Assignment...),
		mayLackProtocols: true,
	}
	if v.RebalanceTimeoutMillis < 0 { // version 0 has no rebalance timeout
		m.rebalanceTimeout = m.sessionTimeout
	}
	return m
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func orBlank(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// textTooLong is the error detail for a request that fails the tooLong check.
const textTooLong = "a string is longer than 32767 bytes"

// tooLong reports whether any of texts is too long for a string field of a record. Flexible request versions can carry
// such strings.
func tooLong(texts ...string) bool {
	return slices.ContainsFunc(texts, func(s string) bool { return len(s) > math.MaxInt16 })
}
