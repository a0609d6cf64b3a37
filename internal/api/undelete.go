package api

import (
	"cmp"
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// serveDeleted answers extension.UndeleteTag.
func (s *Server) serveDeleted(ctx context.Context, r *Request, request undeletion.Request) (none undeletion.Response, _ error) {
	if s.DeletedTopics == nil {
		return none, errNotServed
	}
	request.As = cmp.Or(request.As, request.Topic)
	if err := s.authorizeDeleted(r, &request); err != nil {
		return none, err
	}
	response := s.DeletedTopics(ctx, r.Caller, request)
	if l := response.Listing; l != nil {
		l.Topics = slices.DeleteFunc(l.Topics, func(t undeletion.Topic) bool { return !s.authorizeSilently(r, acl.Describe, acl.Topic, t.Name) })
	}
	if request.Action == undeletion.ListRecords {
		response.Records = slices.DeleteFunc(response.Records, func(t undeletion.Records) bool {
			return !s.authorizeSilently(r, acl.Describe, acl.Topic, t.Topic)
		})
	}
	return response, nil
}

// authorizeDeleted checks a request about deleted topics. Another name has other ACLs, so the caller must be able to read the
// records under the old one, and to write them under the new one.
func (s *Server) authorizeDeleted(r *Request, request *undeletion.Request) error {
	onTopicOrCluster := func(op acl.Operation, name string) error {
		if s.authorizeSilently(r, op, acl.Cluster, acl.ClusterName) {
			return nil
		}
		return s.require(r, op, acl.Topic, name)
	}
	switch request.Action {
	case undeletion.List, undeletion.ListRecords:
		return nil
	case undeletion.UndeleteRecords:
		return s.require(r, acl.AlterConfigs, acl.Topic, request.Topic)
	case undeletion.PurgeRecords: // as DeleteRecords
		return s.require(r, acl.Delete, acl.Topic, request.Topic)
	case undeletion.Purge:
		return onTopicOrCluster(acl.Delete, request.Topic)
	case undeletion.Undelete:
		err := cmp.Or(onTopicOrCluster(acl.Delete, request.Topic), onTopicOrCluster(acl.Create, request.As))
		if err == nil && request.As != request.Topic {
			err = cmp.Or(s.require(r, acl.Read, acl.Topic, request.Topic), s.require(r, acl.Write, acl.Topic, request.As))
		}
		return err
	}
	return s.require(r, acl.ClusterAction, acl.Cluster, acl.ClusterName)
}
