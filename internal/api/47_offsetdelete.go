package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// offsetDelete deletes a group's committed offsets for topics to which no member is subscribed.
func (s *Server) offsetDelete(ctx context.Context, r *Request, req *kmsg.OffsetDeleteRequest) (*kmsg.OffsetDeleteResponse, error) {
	resp := kmsg.NewPtrOffsetDeleteResponse()
	img := s.Metadata()
	var topics []group.TopicPartitions
	for _, t := range req.Topics {
		known, _ := findTopic(img, false, t.Topic, [16]byte{})
		requested := group.TopicPartitions{Topic: t.Topic}
		result := kmsg.OffsetDeleteResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			a := kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition}
			if known == nil || !hasPartition(known, p.Partition) {
				a.ErrorCode = kerr.UnknownTopicOrPartition.Code
			} else {
				requested.Partitions = append(requested.Partitions, p.Partition)
			}
			result.Partitions = append(result.Partitions, a)
		}
		topics = append(topics, requested)
		resp.Topics = append(resp.Topics, result)
	}
	errs, err := s.Groups.DeleteOffsets(ctx, req.Group, topics)
	if err != nil {
		resp.ErrorCode, resp.Topics = errcode.OfGroup(err), nil
		return resp, nil
	}
	for i, err := range errs {
		failTopic(&resp.Topics[i], err)
		if err == nil && len(topics[i].Partitions) > 0 {
			s.audit(r, "offsets deleted", "group", req.Group, "topic", topics[i].Topic, "partitions", len(topics[i].Partitions))
		}
	}
	return resp, nil
}

// failTopic sets err on the partitions of a topic that have no error yet.
func failTopic(t *kmsg.OffsetDeleteResponseTopic, err error) {
	for i := range t.Partitions {
		if t.Partitions[i].ErrorCode == 0 {
			t.Partitions[i].ErrorCode = errcode.OfGroup(err)
		}
	}
}
