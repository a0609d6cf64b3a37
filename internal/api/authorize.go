package api

import (
	"context"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// authorize reports whether the caller may perform an operation that it requested. A denial is written to the authorizer
// log. It must be called on the request's goroutine, because it uses the connection's cache of decisions.
func (s *Server) authorize(r *Request, op acl.Operation, on acl.ResourceType, name string) bool {
	return s.Authorizer == nil || s.callAuthorizer(r, op, on, name)
}

// callAuthorizer is separate from authorize so that the case without an authorizer is inlined.
func (s *Server) callAuthorizer(r *Request, op acl.Operation, on acl.ResourceType, name string) bool {
	if r.Memo == nil {
		r.Memo = new(acl.Memo)
	}
	return s.Authorizer.Authorize(&r.Caller, acl.Action{Operation: op, Type: on, Name: name}, kmsg.NameForKey(r.Key), r.Memo)
}

// authorizeSilently is like authorize but logs nothing. It is for optional permissions, and for resources that the caller
// did not name.
func (s *Server) authorizeSilently(r *Request, op acl.Operation, on acl.ResourceType, name string) bool {
	return s.Authorizer.Allows(&r.Caller, acl.Action{Operation: op, Type: on, Name: name})
}

// bypasses reports whether the caller has a permission on the cluster that makes the request's other checks unnecessary.
func (s *Server) bypasses(r *Request, op acl.Operation) bool {
	return s.Authorizer.AuthorizeOptional(&r.Caller, acl.Action{Operation: op, Type: acl.Cluster, Name: acl.ClusterName}, kmsg.NameForKey(r.Key))
}

// canSeeTopic reports whether a response may include a topic that the caller did not name.
func (s *Server) canSeeTopic(r *Request, topic string) bool {
	return s.authorizeSilently(r, acl.Describe, acl.Topic, topic)
}

// require is like authorize but returns Kafka's authorization error for the resource type.
func (s *Server) require(r *Request, op acl.Operation, on acl.ResourceType, name string) error {
	switch {
	case s.authorize(r, op, on, name):
		return nil
	case on == acl.Topic:
		return errTopicDenied
	case on == acl.Group:
		return errcode.New(kerr.GroupAuthorizationFailed, "Group authorization failed.")
	case on == acl.TransactionalID:
		return errcode.New(kerr.TransactionalIDAuthorizationFailed, "Transactional Id authorization failed.")
	}
	return errcode.New(kerr.ClusterAuthorizationFailed, "Cluster authorization failed.")
}

var errTopicDenied = errcode.New(kerr.TopicAuthorizationFailed, "Topic authorization failed.")

// requireTopic is require for a topic. The topic is identified by its ID, or by its name if the ID is zero and the request's
// version has names. An unknown ID is rejected here, so that a topic that is created in the meantime cannot be used without
// authorization.
func (s *Server) requireTopic(r *Request, op acl.Operation, name string, id uuid.UUID) error {
	if since := s.apis[r.Key].topicIDsSince; !id.IsZero() || since > 0 && r.Version >= since {
		t := s.Metadata().TopicByID(id)
		if t == nil {
			return kerr.UnknownTopicID
		}
		name = t.Name
	}
	return s.require(r, op, acl.Topic, name)
}

// requireConfigs is require for the configs of a resource. Resources other than topics and groups belong to the cluster.
func (s *Server) requireConfigs(r *Request, op acl.Operation, of metadata.ConfigResource) error {
	switch of.Type {
	case metadata.ResourceTopic:
		return s.require(r, op, acl.Topic, of.Name)
	case metadata.ResourceGroup:
		return s.require(r, op, acl.Group, of.Name)
	}
	return s.require(r, op, acl.Cluster, acl.ClusterName)
}

// requireResource is require for the resource that v names. v is a request or one of its items.
func (s *Server) requireResource(r *Request, c *resourceCheck, v reflect.Value) error {
	switch name := c.nameIn(v); {
	case c.on == configResource:
		return s.requireConfigs(r, c.op, metadata.ConfigResource{Type: int8(c.resourceType.in(v).Int()), Name: name})
	case c.topicID.present():
		return s.requireTopic(r, c.op, name, uuid.UUID(c.topicID.in(v).Bytes()))
	default:
		return s.require(r, c.op, c.on, name)
	}
}

// authorizedOperations returns the authorized_operations bit field of a resource (KIP-430), if the client requested it.
func (s *Server) authorizedOperations(r *Request, requested bool, on acl.ResourceType, name string) int32 {
	switch {
	case !requested:
		return operationsUnknown
	case on == acl.Cluster && !s.authorizeSilently(r, acl.Describe, on, name):
		return 0
	}
	return s.Authorizer.Operations(&r.Caller, on, name)
}

// callAuthorized calls the API's handler with the part of the request that its ACL rule allows, and adds errors for the
// denied part to the response. TestNobodyMayDoAnything exercises every row of the table.
func (s *Server) callAuthorized(ctx context.Context, a *api, r *Request, req kmsg.Request) (kmsg.Response, error) {
	c := a.checkFor(r.Version)
	if s.Authorizer == nil || c.bypass != 0 && s.bypasses(r, c.bypass) {
		return a.handler.call(s, ctx, r, req)
	}
	for i := range c.request {
		if err := s.requireResource(r, &c.request[i], structOf(req)); err != nil {
			return c.reject(req, err), nil
		}
	}
	var denied []reflect.Value
	if c.each.op != 0 {
		denied = c.removeItems(req, func(item reflect.Value) (bool, error) {
			err := s.requireResource(r, &c.each, item)
			return err != nil, err
		})
	}
	resp, err := a.handler.call(s, ctx, r, req)
	switch {
	case err != nil:
	case c.listed.op != 0:
		filter(c.list.to.in(structOf(resp)), func(result reflect.Value) bool {
			return s.authorizeSilently(r, c.listed.op, c.listed.on, c.listed.nameIn(result))
		})
	case len(denied) > 0 && !c.topLevel.failed(structOf(resp)):
		c.appendResults(resp, denied)
	}
	return resp, err
}
