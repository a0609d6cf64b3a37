package api

import (
	"bytes"
	"context"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// joinGroup adds a member to a classic group and waits until the join phase of the rebalance completes, which can take
// minutes.
func (s *Server) joinGroup(ctx context.Context, r *Request, req *kmsg.JoinGroupRequest) (*kmsg.JoinGroupResponse, error) {
	join := joinRequest(r, req)
	r.BeginWait()
	j := s.Groups.Join(ctx, join)
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.ErrorCode, resp.Generation = errcode.OfGroup(j.Err), j.Generation
	resp.LeaderID, resp.MemberID, resp.SkipAssignment = j.Leader, j.MemberID, j.SkipAssignment
	if j.Err == nil {
		resp.ProtocolType, resp.Protocol = &j.ProtocolType, &j.Protocol
	} else if r.Version < 7 { // the protocol name is not nullable in these versions
		resp.Protocol = new(string)
	}
	for _, m := range j.Members {
		resp.Members = append(resp.Members, kmsg.JoinGroupResponseMember{
			MemberID: m.ID, InstanceID: m.InstanceID, ProtocolMetadata: m.Metadata,
		})
	}
	return resp, nil
}

// joinRequest converts a request for the coordinator. It copies the metadata that the group retains, so that the group
// does not keep the request body alive.
func joinRequest(r *Request, req *kmsg.JoinGroupRequest) *group.JoinRequest {
	j := &group.JoinRequest{
		Group: req.Group, MemberID: req.MemberID, InstanceID: req.InstanceID,
		ClientID: r.ClientID, ClientHost: clientHost(r), Principal: r.Caller.Principal,
		SessionTimeout:   time.Duration(req.SessionTimeoutMillis) * time.Millisecond,
		RebalanceTimeout: time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond,
		ProtocolType:     req.ProtocolType, Reason: textOf(req.Reason),
		NeedKnownID: r.Version >= 4, CanSkipAssignment: r.Version >= 9,
	}
	if req.RebalanceTimeoutMillis < 0 { // version 0 has no rebalance timeout
		j.RebalanceTimeout = j.SessionTimeout
	}
	for _, p := range req.Protocols {
		j.Protocols = append(j.Protocols, group.Protocol{Name: p.Name, Metadata: bytes.Clone(p.Metadata)})
	}
	return j
}

// clientHost returns the client's address in the format that Kafka's tools display.
func clientHost(r *Request) string {
	if r.Conn == nil {
		return "/"
	}
	host, _, err := net.SplitHostPort(r.Conn.RemoteAddr().String())
	if err != nil {
		host = r.Conn.RemoteAddr().String()
	}
	return "/" + host
}
