package api

import (
	"context"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// ErrNotReported matches the error of Explainer.ExplainGroup if the group may exist on a broker that has not responded.
var ErrNotReported = errors.New("has not reported")

// An Explainer returns the reports of `gregor explain`, encoded for their tagged fields.
type Explainer interface {
	ExplainTopic(name string) ([]byte, error)
	// ExplainGroup fails if no broker reports the group. It calls mayDescribe on the caller's goroutine.
	ExplainGroup(ctx context.Context, id string, mayDescribe func(topic string) bool) ([]byte, error)
}

// explainTopic needs the permissions of DescribeProducers, DescribeConfigs and DescribeLogDirs, because the report has open
// transactions, configs, paths and the names of other topics.
func (s *Server) explainTopic(_ context.Context, r *Request, body []byte) ([]byte, error) {
	if s.Explainer == nil {
		return nil, errNotServed
	}
	name := string(body)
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

func (s *Server) explainGroup(ctx context.Context, r *Request, body []byte) ([]byte, error) {
	if s.Explainer == nil {
		return nil, errNotServed
	}
	id := string(body)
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

// serveGroupView answers extension.GroupViewTag.
func (s *Server) serveGroupView(ctx context.Context, _ *Request, id []byte) ([]byte, error) {
	return rpc.ViewGroup(ctx, s.Groups, s.Shares, string(id)).Encode(), nil
}
