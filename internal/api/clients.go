package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/usage"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// noteClient records a request for gregor clients.
func (s *Server) noteClient(r *Request) {
	switch kmsg.Key(r.Key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate:
		return // the user and the library are not known yet
	}
	if r.Conn == nil || s.forControllers || r.Conn.IsNode() {
		return
	}
	software := r.Conn.Software()
	stateOf(r).usage.Begin(s.clients, &usage.Identity{
		Principal:       r.Caller.Principal,
		Addr:            r.Caller.Addr,
		ClientID:        wire.ClipClientText(r.ClientID),
		Software:        software.Name,
		SoftwareVersion: software.Version,
	}, r.Received)
}

// usageOf returns where the topics of a request are recorded, which may be nil.
func usageOf(r *Request) *usage.Connection {
	if r.Conn == nil {
		return nil
	}
	return &stateOf(r).usage
}

// serveClients answers extension.ClientsTag.
func (s *Server) serveClients(_ context.Context, r *Request, f extension.ClientFilter) (extension.ClientList, error) {
	if err := r.Reserve(s.clients.Bytes()); err != nil {
		return extension.ClientList{}, err
	}
	visible := func(topic string) bool { return s.authorizeSilently(r, acl.Describe, acl.Topic, topic) }
	return s.clients.List(f, s.Now(), visible), nil
}

// serveDisconnect answers extension.DisconnectTag.
func (s *Server) serveDisconnect(ctx context.Context, r *Request, user security.Principal) (int, error) {
	if r.Conn == nil {
		return 0, errNotServed
	}
	closed := r.Conn.DisconnectUser(user)
	item := fmt.Sprintf("%s to broker %d", human.Count(closed, "connection"), s.NodeID)
	s.audit(ctx, r, audit.Change{Action: "user disconnected", User: user, Item: item})
	return closed, nil
}
