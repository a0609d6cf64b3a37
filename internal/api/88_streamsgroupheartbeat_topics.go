package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// internalTopicsTimeout limits one attempt to create the internal topics of a streams group.
const internalTopicsTimeout = 30 * time.Second

// internalTopicCreator returns group.StreamsRequest.Creator for a request. The result does not refer to r, because it is
// used after r is complete.
func (s *Server) internalTopicCreator(r *Request) func([]streams.InternalTopic) (group.TopicCreator, string) {
	caller, clientID, received := r.Caller, strings.Clone(r.ClientID), r.Received
	return func(missing []streams.InternalTopic) (group.TopicCreator, string) {
		own := &Request{Key: kmsg.CreateTopics.Int16(), Version: 7, Caller: caller, ClientID: clientID, Received: received}
		if denied := s.deniedCreations(own, missing); denied != "" {
			return nil, denied
		}
		return func(ctx context.Context) []string { return s.createInternalTopics(ctx, own, missing) }, ""
	}
}

// deniedCreations names the topics that the caller may not create. It returns "" if there are none.
func (s *Server) deniedCreations(r *Request, topics []streams.InternalTopic) string {
	const shown = 20
	if s.Authorizer == nil || s.authorizeSilently(r, acl.Create, acl.Cluster, acl.ClusterName) {
		return ""
	}
	var names []string
	for _, t := range topics {
		if len(names) == shown {
			names = append(names, "...")
			break
		}
		if !s.authorize(r, acl.Create, acl.Topic, t.Name) {
			names = append(names, t.Name)
		}
	}
	if names == nil {
		return ""
	}
	return "Unauthorized to CREATE on topics " + strings.Join(names, ", ") + "."
}

// createInternalTopics sends CreateTopics to the controller as the caller of r, and describes the failures.
func (s *Server) createInternalTopics(ctx context.Context, r *Request, topics []streams.InternalTopic) (failures []string) {
	ctx, cancel := context.WithTimeout(ctx, internalTopicsTimeout)
	defer cancel()
	req := &kmsg.CreateTopicsRequest{Version: r.Version, TimeoutMillis: int32(internalTopicsTimeout.Milliseconds())}
	for _, t := range topics {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
			Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: cmp.Or(t.ReplicationFactor, -1),
			Configs: mapList(t.Configs, func(c streams.KeyValue) kmsg.CreateTopicsRequestTopicConfig {
				return kmsg.CreateTopicsRequestTopicConfig{Name: c.Key, Value: &c.Value}
			}),
		})
	}
	resp, err := s.createOnController(ctx, r, req)
	if err != nil {
		return mapList(topics, func(t streams.InternalTopic) string { return fmt.Sprintf("%s (%v)", t.Name, err) })
	}
	for _, t := range resp.Topics {
		if t.ErrorCode != 0 && t.ErrorCode != kerr.TopicAlreadyExists.Code {
			failures = append(failures, fmt.Sprintf("%s (%.1000v)", t.Topic, errcode.ToController(t.ErrorCode, t.ErrorMessage)))
		}
	}
	return failures
}

// createOnController has the active controller process a request that this broker has made for a client. The controller
// applies the client's mutation quota, and the broker itself needs no permission to create topics.
func (s *Server) createOnController(ctx context.Context, r *Request, req *kmsg.CreateTopicsRequest) (*kmsg.CreateTopicsResponse, error) {
	if !s.Mode.Clustered() || s.Active.Leads() {
		r.Account = s.Quotas.Begin(nil, r.Caller.Principal, r.ClientID, r.Received)
		return s.createTopics(s.onBehalfOf(ctx, r), r, req)
	}
	var err error
	if r.Body, err = wire.AppendMessage(nil, req); err != nil {
		return nil, err
	}
	body, err := s.Active.Forward(ctx, r)
	if err != nil {
		return nil, err
	}
	resp := &kmsg.CreateTopicsResponse{Version: r.Version}
	if resp.ReadFrom(body) != nil {
		return nil, errors.New("the controller's response is malformed")
	}
	return resp, nil
}
