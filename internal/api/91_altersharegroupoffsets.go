package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

var errUnknownSharePartition = errcode.New(kerr.UnknownTopicOrPartition, "This server does not host this topic-partition.")

// alterShareGroupOffsets sets the start offsets of a share group that has no members, and discards the state of its
// records in flight. If a partition is named twice, the last offset applies, as in Kafka.
func (s *Server) alterShareGroupOffsets(ctx context.Context, r *Request, req *kmsg.AlterShareGroupOffsetsRequest) (*kmsg.AlterShareGroupOffsetsResponse, error) {
	img, at := s.Metadata(), map[topic.Partition]int{} // indexes into resets
	var resets []group.ShareReset
	for _, t := range req.Topics {
		known := img.Topic(t.Topic)
		for _, p := range t.Partitions {
			key := topic.Partition{Topic: t.Topic, Partition: p.Partition}
			if i, repeated := at[key]; repeated {
				resets[i].Offset = p.StartOffset
			} else if known != nil && hasPartition(known, p.Partition) {
				at[key], resets = len(resets), append(resets, group.ShareReset{Topic: known, Partition: p.Partition, Offset: p.StartOffset})
			}
		}
	}
	var errs []error
	err := s.checkShareGroups()
	if err != nil {
		s.logDisabled(r, err)
	} else {
		errs, err = s.Groups.AlterShareOffsets(ctx, req.GroupID, resets)
	}
	s.audit(ctx, r, describeShareResets(ctx, req.GroupID, resets, errs, err)...)
	resp := &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: errcode.OfGroup(err), ErrorMessage: errcode.Message(err)}
	if err != nil {
		return resp, nil
	}
	for _, t := range req.Topics {
		result := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic}
		if known := img.Topic(t.Topic); known != nil {
			result.TopicID = known.ID
		}
		for _, p := range t.Partitions {
			err := errUnknownSharePartition
			if i, ok := at[topic.Partition{Topic: t.Topic, Partition: p.Partition}]; ok {
				err = errs[i]
			}
			result.Partitions = append(result.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{
				Partition: p.Partition, ErrorCode: errcode.Of(err), ErrorMessage: errcode.Message(err),
			})
		}
		resp.Topics = append(resp.Topics, result)
	}
	return resp, nil
}

// describeShareResets returns one change for each topic. Only the share coordinators knew the old start offsets.
func describeShareResets(ctx context.Context, id string, resets []group.ShareReset, errs []error, err error) (changes []audit.Change) {
	if err != nil {
		return appendOutcome(ctx, nil, audit.Change{Action: offsetsReset, Group: id}, err)
	}
	var offsets audit.PartitionValues
	for i, r := range resets {
		if errs[i] == nil {
			offsets.Add(r.Partition, nil, r.Offset)
		}
		if i+1 == len(resets) || resets[i+1].Topic != r.Topic {
			changes = offsets.Flush(changes, audit.Change{Action: offsetsReset, Group: id, Topic: r.Topic.Name})
		}
	}
	for i := range changes {
		changes[i].Old = audit.Unknown
	}
	return changes
}
