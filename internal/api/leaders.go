package api

import (
	"encoding/binary"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// leaderOf returns the leader of a partition according to the metadata, or -1 if there is none or its broker is
// fenced. It finds the topic by ID unless that is zero.
func (s *Server) leaderOf(name []byte, id uuid.UUID, partition int32) (leader, epoch int32) {
	img := s.Metadata()
	return partitionLeader(img, topicIn(img, name, id), partition)
}

// topicIn finds a topic by ID unless that is zero. It returns nil if there is none.
func topicIn(img *metadata.Image, name []byte, id uuid.UUID) *metadata.Topic {
	if id.IsZero() {
		return img.Topic(string(name))
	}
	return img.TopicByID(id)
}

// partitionLeader is leaderOf for a topic of img, which may be nil.
func partitionLeader(img *metadata.Image, t *metadata.Topic, partition int32) (leader, epoch int32) {
	if t == nil || partition < 0 || int(partition) >= len(t.Partitions) {
		return -1, -1
	}
	p := t.Partitions[partition]
	if b := img.Broker(p.Leader); b != nil && b.Fenced {
		return -1, -1
	}
	return p.Leader, p.LeaderEpoch
}

// appendLeaderTag appends the tagged field CurrentLeader.
func appendLeaderTag(b []byte, tag byte, leader, epoch int32) []byte {
	b = append(b, tag, 9) // the size: two int32 values and an empty tag section
	b = binary.BigEndian.AppendUint32(b, uint32(leader))
	b = binary.BigEndian.AppendUint32(b, uint32(epoch))
	return append(b, 0)
}

// appendNodeEndpoints appends the final tag section of a Produce or Fetch response. If the response refers to any
// leaders, tag 0 lists their endpoints (KIP-951). Those that are also in silent get the port -1.
func (s *Server) appendNodeEndpoints(b []byte, leaders, silent []int32, listener string) []byte {
	if len(leaders) == 0 {
		return append(b, 0)
	}
	nodes, n := s.nodeEndpoints(leaders, silent, listener)
	if n == 0 {
		return append(b, 0)
	}
	field := append(wire.AppendArrayLen(nil, n, true), nodes...)
	b = append(b, 1, 0) // one tag, number 0
	b = binary.AppendUvarint(b, uint64(len(field)))
	return append(b, field...)
}

// nodeEndpoints encodes the endpoints of those leaders that have the listener, and returns their number.
func (s *Server) nodeEndpoints(leaders, silent []int32, listener string) (nodes []byte, n int) {
	slices.Sort(leaders)
	img := s.Metadata()
	for _, id := range slices.Compact(leaders) {
		b := img.Broker(id)
		if b == nil {
			continue
		}
		if host, port, ok := endpoint(b, listener); ok {
			n++
			if slices.Contains(silent, id) {
				port = -1
			}
			nodes = binary.BigEndian.AppendUint32(nodes, uint32(id))
			nodes = wire.AppendString(nodes, host, true)
			nodes = binary.BigEndian.AppendUint32(nodes, uint32(port))
			nodes = wire.AppendNullableString(nodes, b.Rack, true)
			nodes = append(nodes, 0)
		}
	}
	return nodes, n
}
