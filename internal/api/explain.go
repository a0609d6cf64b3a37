package api

import (
	"context"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/errcode"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// ErrNotReported matches the error of Explainer.ExplainGroup if the group may exist on a broker that has not responded.
var ErrNotReported = errors.New("has not reported")

// An Explainer returns the reports of `gregor explain`, encoded for their tagged fields.
type Explainer interface {
	ExplainTopic(name string) ([]byte, error)
	// ExplainGroup fails if no broker reports the group. It calls mayDescribe on the caller's goroutine.
	ExplainGroup(ctx context.Context, id string, mayDescribe func(topic string) bool) ([]byte, error)
}

// addExplanation adds extension.ExplainTopicTag, extension.ExplainGroupTag or extension.ShareRepairsTag to the response if
// the request has it.
func (s *Server) addExplanation(ctx context.Context, r *Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) error {
	name, isTopic := extension.Find(&req.UnknownTags, extension.ExplainTopicTag)
	id, isGroup := extension.Find(&req.UnknownTags, extension.ExplainGroupTag)
	var report []byte
	var err error
	switch {
	case s.Explainer == nil || !isTopic && !isGroup:
		return s.addShareRepairs(r, req, resp)
	case isTopic:
		report, err = s.explainTopic(r, string(name))
		resp.UnknownTags.Set(extension.ExplainTopicTag, report)
	default:
		report, err = s.explainGroup(ctx, r, string(id))
		resp.UnknownTags.Set(extension.ExplainGroupTag, report)
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = errcode.Of(err), errcode.Message(err)
	}
	return r.Reserve(2 * int64(len(report))) // the value, and its copy in the encoded response
}

// explainTopic needs the permissions of DescribeProducers, DescribeConfigs and DescribeLogDirs, because the report has open
// transactions, configs, paths and the names of other topics.
func (s *Server) explainTopic(r *Request, name string) ([]byte, error) {
	switch err := topic.ValidateName(name); {
	case err != nil:
		return nil, errcode.New(kerr.InvalidTopicException, "the name of the topic to explain is invalid")
	case !s.authorize(r, acl.Read, acl.Topic, name) || !s.authorize(r, acl.DescribeConfigs, acl.Topic, name):
		return nil, errcode.New(kerr.TopicAuthorizationFailed, "explaining a topic needs the permissions Read and DescribeConfigs on it")
	case !s.authorize(r, acl.Describe, acl.Cluster, acl.ClusterName):
		return nil, errcode.New(kerr.ClusterAuthorizationFailed, "explaining a topic needs the permission Describe on the cluster")
	}
	report, err := s.Explainer.ExplainTopic(name)
	if err != nil {
		return nil, errcode.New(kerr.ReplicaNotAvailable, err.Error())
	}
	return report, nil
}

func (s *Server) explainGroup(ctx context.Context, r *Request, id string) ([]byte, error) {
	switch {
	case len(id) > math.MaxInt16:
		return nil, errcode.New(kerr.InvalidGroupID, "the ID of the group to explain is too long")
	case !s.authorize(r, acl.Describe, acl.Group, id):
		return nil, errcode.New(kerr.GroupAuthorizationFailed, "explaining a group needs the permission Describe on it")
	}
	report, err := s.Explainer.ExplainGroup(ctx, id, func(name string) bool { return s.authorizeSilently(r, acl.Describe, acl.Topic, name) })
	switch {
	case errors.Is(err, ErrNotReported):
		return nil, errcode.New(kerr.CoordinatorNotAvailable, err.Error())
	case err != nil:
		return nil, errcode.New(kerr.GroupIDNotFound, err.Error())
	}
	return report, nil
}

// addGroupView adds extension.GroupViewTag to the response if the request has it. Only other brokers may request it.
func (s *Server) addGroupView(ctx context.Context, r *Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	req.UnknownTags.Each(func(tag uint32, id []byte) {
		switch {
		case tag != extension.GroupViewTag:
		case !s.authorizeSilently(r, acl.ClusterAction, acl.Cluster, acl.ClusterName):
			resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		default:
			resp.UnknownTags.Set(extension.GroupViewTag, rpc.ViewGroup(ctx, s.Groups, s.Shares, string(id)).Encode())
		}
	})
}
