package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/human"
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
	var changes []audit.Change
	for i, t := range topics {
		if len(t.Partitions) > 0 {
			changes = appendOutcome(ctx, changes, offsetsDeleted(req.Group, t.Topic, len(t.Partitions)), errorAt(errs, i, err))
		}
	}
	s.audit(ctx, r, changes...)
	if err != nil {
		resp.ErrorCode, resp.Topics = errcode.OfGroup(err), nil
		return resp, nil
	}
	for i, err := range errs {
		failTopic(&resp.Topics[i], err)
	}
	return resp, nil
}

func offsetsDeleted(id, topic string, partitions int) audit.Change {
	return audit.Change{Action: "offsets deleted", Group: id, Topic: topic, Item: human.Count(partitions, "partition")}
}

// errorAt returns the error of a whole request, or else that of its item i.
func errorAt(errs []error, i int, err error) error {
	if err != nil {
		return err
	}
	return errs[i]
}

// failTopic sets err on the partitions of a topic that have no error yet.
func failTopic(t *kmsg.OffsetDeleteResponseTopic, err error) {
	for i := range t.Partitions {
		if t.Partitions[i].ErrorCode == 0 {
			t.Partitions[i].ErrorCode = errcode.OfGroup(err)
		}
	}
}
