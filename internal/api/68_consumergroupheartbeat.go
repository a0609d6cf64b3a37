package api

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// consumerGroupHeartbeat is the single API through which a member joins, stays in and leaves a consumer group
// (KIP-848).
func (s *Server) consumerGroupHeartbeat(ctx context.Context, r *Request, req *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	h := group.HeartbeatResponse{Err: s.checkConsumerProtocol()}
	switch {
	case h.Err != nil:
		s.logDisabled(r, h.Err)
	case slices.ContainsFunc(req.SubscribedTopicNames, func(name string) bool { return !s.authorize(r, acl.Describe, acl.Topic, name) }):
		h.Err = errTopicDenied
	case r.Version >= 1 && strings.TrimSpace(req.MemberID) == "":
		h.Err = errcode.New(kerr.InvalidRequest, "the member ID is empty; in version 1 and later the client must generate it")
	default:
		h = s.Groups.ConsumerHeartbeat(ctx, s.consumerHeartbeat(r, req))
	}
	if h.Err != nil {
		return &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: errcode.OfGroup(h.Err), ErrorMessage: errcode.Message(h.Err)}, nil
	}
	resp := &kmsg.ConsumerGroupHeartbeatResponse{MemberID: &h.MemberID, MemberEpoch: h.Epoch, HeartbeatIntervalMillis: int32(h.Interval.Milliseconds())}
	if h.Assignment != nil {
		resp.Assignment = new(kmsg.ConsumerGroupHeartbeatResponseAssignment)
		for id, part := range h.Assignment.Topics() {
			resp.Assignment.Topics = append(resp.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: id, Partitions: part.Indexes()})
		}
	}
	return resp, nil
}

// checkConsumerProtocol returns an error if the consumer rebalance protocol (KIP-848) is disabled.
func (s *Server) checkConsumerProtocol() error {
	switch {
	case !s.consumerProtocol:
		return errcode.New(kerr.UnsupportedVersion, "the consumer rebalance protocol is disabled on this broker; add consumer to group.coordinator.rebalance.protocols")
	case s.Metadata().Feature(metadata.GroupVersion) < 1:
		return errcode.New(kerr.UnsupportedVersion, "the consumer rebalance protocol is disabled in this cluster; enable it with gregor features upgrade group.version=1")
	}
	return nil
}

func (s *Server) consumerHeartbeat(r *Request, req *kmsg.ConsumerGroupHeartbeatRequest) *group.HeartbeatRequest {
	h := &group.HeartbeatRequest{
		Group: req.Group, MemberID: req.MemberID, Epoch: req.MemberEpoch, InstanceID: req.InstanceID, Rack: req.RackID,
		ClientID: r.ClientID, ClientHost: clientHost(r), Topics: req.SubscribedTopicNames, Pattern: req.SubscribedTopicRegex, Assignor: req.ServerAssignor,
		Principal: r.Caller.Principal,
	}
	if s.Authorizer != nil {
		identity := &Request{Caller: r.Caller}
		h.Hidden = func(topic string) bool { return !s.canSeeTopic(identity, topic) }
	}
	if req.RebalanceTimeoutMillis != -1 {
		h.RebalanceTimeout = new(time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond)
	}
	if req.Topics != nil {
		h.Owned = consumer.Assignment{}
	}
	for _, t := range req.Topics {
		h.Owned = h.Owned.With(t.TopicID, t.Partitions)
	}
	h.Owned = h.Owned.Sorted()
	return h
}
