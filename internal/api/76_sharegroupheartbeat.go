package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// shareGroupHeartbeat is the single API through which a member joins, stays in and leaves a share group (KIP-932).
func (s *Server) shareGroupHeartbeat(ctx context.Context, r *Request, req *kmsg.ShareGroupHeartbeatRequest) (*kmsg.ShareGroupHeartbeatResponse, error) {
	h := group.HeartbeatResponse{Err: s.checkShareGroups()}
	switch {
	case h.Err != nil:
		s.logDisabled(r, h.Err)
	case req.MemberID == "" || len(req.MemberID) > shareMemberIDMax:
		h.Err = errcode.New(kerr.InvalidRequest, "the member ID must have 1 to 36 characters")
	case slices.ContainsFunc(req.SubscribedTopicNames, func(name string) bool { return !s.authorize(r, acl.Describe, acl.Topic, name) }):
		h.Err = errTopicDenied
	default:
		if req.MemberEpoch == 0 {
			s.Shares.NoteJoin(creatorOf(r), req.SubscribedTopicNames)
		}
		h = s.Groups.ShareHeartbeat(ctx, &group.ShareHeartbeatRequest{
			Group: req.GroupID, MemberID: req.MemberID, Epoch: req.MemberEpoch, Rack: req.RackID,
			ClientID: r.ClientID, ClientHost: clientHost(r), Principal: r.Caller.Principal, Topics: req.SubscribedTopicNames,
		})
	}
	if h.Err != nil {
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: errcode.OfGroup(h.Err), ErrorMessage: errcode.Message(h.Err)}, nil
	}
	resp := &kmsg.ShareGroupHeartbeatResponse{MemberID: &h.MemberID, MemberEpoch: h.Epoch, HeartbeatIntervalMillis: int32(h.Interval.Milliseconds())}
	if h.Assignment != nil {
		a := new(kmsg.ShareGroupHeartbeatResponseAssignment)
		for id, part := range h.Assignment.Topics() {
			a.TopicPartitions = append(a.TopicPartitions, kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: id, Partitions: part.Indexes()})
		}
		resp.Assignment = a
	}
	return resp, nil
}
