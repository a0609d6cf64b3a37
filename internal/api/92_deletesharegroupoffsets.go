package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// deleteShareGroupOffsets deletes the state that a share group without members has in some topics.
func (s *Server) deleteShareGroupOffsets(ctx context.Context, r *Request, req *kmsg.DeleteShareGroupOffsetsRequest) (*kmsg.DeleteShareGroupOffsetsResponse, error) {
	resp := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	img, seen := s.Metadata(), map[string]bool{}
	var topics []*metadata.Topic
	for _, t := range req.Topics {
		switch known := img.Topic(t.Topic); {
		case seen[t.Topic]:
		case known == nil:
			resp.Topics = append(resp.Topics, deletedShareTopic(&metadata.Topic{Name: t.Topic}, errUnknownSharePartition))
		default:
			topics = append(topics, known)
		}
		seen[t.Topic] = true
	}
	var errs []error
	err := s.checkShareGroups()
	if err != nil {
		s.logDisabled(r, err)
	} else {
		errs, err = s.Groups.DeleteShareOffsets(ctx, req.GroupID, topics)
	}
	var changes []audit.Change
	for i, t := range topics {
		c := audit.Change{Action: offsetsDeleted, Group: req.GroupID, Topic: t.Name, Old: audit.Unknown}
		changes = appendOutcome(ctx, changes, c, errorAt(errs, i, err))
	}
	s.audit(ctx, r, changes...)
	if err != nil {
		return &kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: errcode.OfGroup(err), ErrorMessage: errcode.Message(err)}, nil
	}
	for i, t := range topics {
		resp.Topics = append(resp.Topics, deletedShareTopic(t, errs[i]))
	}
	return resp, nil
}

func deletedShareTopic(t *metadata.Topic, err error) kmsg.DeleteShareGroupOffsetsResponseTopic {
	return kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Name, TopicID: t.ID, ErrorCode: errcode.Of(err), ErrorMessage: errcode.Message(err)}
}
