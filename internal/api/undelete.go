package api

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/errcode"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/undelete/state"
)

// serveDeleted answers extension.UndeleteTag.
func (s *Server) serveDeleted(ctx context.Context, r *Request, encoded []byte, resp *kmsg.DescribeClusterResponse) {
	var request undeletion.Request
	if json.Unmarshal(encoded, &request) != nil {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return
	}
	request.As = cmp.Or(request.As, request.Topic)
	if err := s.authorizeDeleted(r, &request); err != nil {
		resp.ErrorCode = errcode.Of(err)
		return
	}
	r.Account.Waiting(true)
	defer r.Account.Waiting(false)
	response := s.DeletedTopics(ctx, request)
	if l := response.Listing; l != nil {
		l.Topics = slices.DeleteFunc(l.Topics, func(t undeletion.Topic) bool { return !s.authorizeSilently(r, acl.Describe, acl.Topic, t.Name) })
	}
	encoded, _ = json.Marshal(response) // its types cannot fail
	resp.UnknownTags.Set(extension.UndeleteTag, encoded)
}

// authorizeDeleted checks a request about deleted topics. Another name has other ACLs, so the caller must be able to read the
// records under the old one.
func (s *Server) authorizeDeleted(r *Request, request *undeletion.Request) error {
	onTopicOrCluster := func(op acl.Operation, name string) error {
		if s.authorizeSilently(r, op, acl.Cluster, acl.ClusterName) {
			return nil
		}
		return s.require(r, op, acl.Topic, name)
	}
	switch request.Action {
	case undeletion.List:
		return nil
	case undeletion.Purge:
		return onTopicOrCluster(acl.Delete, request.Topic)
	case undeletion.Undelete:
		err := cmp.Or(onTopicOrCluster(acl.Delete, request.Topic), onTopicOrCluster(acl.Create, request.As))
		if err == nil && request.As != request.Topic {
			err = s.require(r, acl.Read, acl.Topic, request.Topic)
		}
		return err
	}
	return s.require(r, acl.ClusterAction, acl.Cluster, acl.ClusterName)
}

// changeDeleted answers extension.UndeleteChangeTag with the result and an error code.
func (s *Server) changeDeleted(ctx context.Context, encoded []byte) ([]byte, int16) {
	var change state.Change
	if json.Unmarshal(encoded, &change) != nil {
		return nil, kerr.InvalidRequest.Code
	}
	result, err := s.Controller.ChangeDeleted(ctx, change)
	encoded, _ = json.Marshal(result) // its types cannot fail
	return encoded, errcode.Of(err)
}
