package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// envelope serves a client request that a broker has forwarded to the active controller (KIP-590).
func (s *Server) envelope(ctx context.Context, r *Request, req *kmsg.EnvelopeRequest) (*kmsg.EnvelopeResponse, error) {
	resp := kmsg.NewPtrEnvelopeResponse()
	inner, err := wire.ParseRequest(req.RequestData)
	if err != nil {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp, nil
	}
	caller, known := callerIn(req)
	inner.Caller, inner.Listener, inner.Conn, inner.Received = caller, r.Listener, r.Conn, r.Received
	inner.Forwarded = true
	a := s.find(inner.Key)
	switch {
	case a == nil || a.route != forwarded:
		resp.ErrorCode = kerr.InvalidRequest.Code
	case inner.Version < a.min || inner.Version > a.max:
		resp.ErrorCode = kerr.UnsupportedVersion.Code
	case !s.isActiveController():
		resp.ErrorCode = kerr.NotController.Code
	case !known:
		resp.ErrorCode = kerr.PrincipalDeserializationFailure.Code
	default:
		if resp.ResponseData, err = s.serveEnveloped(reroutable(ctx), a, inner); errors.Is(err, rpc.ErrNoController) {
			resp.ResponseData, resp.ErrorCode, err = nil, kerr.NotController.Code, nil
		}
	}
	return resp, err
}

// serveEnveloped serves the request inside an envelope and returns the encoded response, including its header.
func (s *Server) serveEnveloped(ctx context.Context, a *api, r *Request) ([]byte, error) {
	w := wire.Response{Buf: wire.AppendResponseHeader(nil, r)}
	a.stats.versions.Local()[r.Version].Add(1)
	r.Account = s.Quotas.Begin(nil, r.Caller.Principal, r.ClientID, r.Received)
	err := s.dispatch(ctx, a, r, &w)
	return w.Buf, err
}
