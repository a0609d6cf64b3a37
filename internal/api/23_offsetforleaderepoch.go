package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// offsetForLeaderEpoch returns the end offset of a leader epoch. Consumers and followers use it to detect log
// truncation (KIP-320).
func (s *Server) offsetForLeaderEpoch(_ context.Context, _ *Request, req *kmsg.OffsetForLeaderEpochRequest) (*kmsg.OffsetForLeaderEpochResponse, error) {
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	resp.Topics = slices.Grow(resp.Topics, len(req.Topics))
	for _, t := range req.Topics {
		result := kmsg.NewOffsetForLeaderEpochResponseTopic()
		result.Topic, result.Partitions = t.Topic, slices.Grow(result.Partitions, len(t.Partitions))
		for i := range t.Partitions {
			q := &t.Partitions[i]
			a := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			a.Partition, a.LeaderEpoch, a.EndOffset = q.Partition, -1, -1
			partition, err := s.Replicas.Partition(topic.Partition{Topic: t.Topic, Partition: q.Partition})
			if err == nil {
				a.LeaderEpoch, a.EndOffset, err = partition.EndOffset(q.CurrentLeaderEpoch, q.LeaderEpoch)
			}
			a.ErrorCode = errcode.Of(err)
			result.Partitions = append(result.Partitions, a)
		}
		resp.Topics = append(resp.Topics, result)
	}
	return resp, nil
}
