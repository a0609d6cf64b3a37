package api

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// creatorOf returns the client that health names if the state that r creates fills the memory.
func creatorOf(r *Request) statebudget.Creator {
	return statebudget.Creator{Principal: r.Caller.Principal, ClientID: r.ClientID}
}

// onBehalfOf returns the context for the changes of the metadata that r causes.
func (s *Server) onBehalfOf(ctx context.Context, r *Request) context.Context {
	return controller.WithRequester(ctx, s.requester(authorOf(r)))
}

// requester describes a client for the controller. Without an authorizer there are no super users, or else the topic
// policy would apply to nobody.
func (s *Server) requester(client audit.Author) controller.Requester {
	isSuper := s.Authorizer != nil && s.Authorizer.IsSuper(&security.Caller{Principal: client.Principal})
	return controller.Requester{Author: client, SuperUser: isSuper}
}

// requesterBehind returns the client for which CreateTopics has arrived without an envelope, or the zero value. A broker
// itself does not count, because it is usually a super user.
func (s *Server) requesterBehind(r *Request, req *kmsg.CreateTopicsRequest) controller.Requester {
	var client extension.Requester
	body, found := extension.Find(&req.UnknownTags, extension.RequesterTag)
	isTrusted := found && s.authorizeSilently(r, acl.ClusterAction, acl.Cluster, acl.ClusterName)
	switch {
	case isTrusted && json.Unmarshal(body, &client) == nil:
		principal := security.Principal(client.Principal)
		return s.requester(audit.Author{Principal: principal, Address: client.Address, ClientID: client.ClientID})
	case r.Conn != nil && !r.Conn.IsNode(): // a client on a controller listener
		return controller.Requester{Author: authorOf(r)}
	}
	return controller.Requester{}
}
