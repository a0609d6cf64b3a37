package api

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/wire"
)

// An ActiveController is the way to the node whose controller decides. Its methods may be called concurrently.
type ActiveController interface {
	// Leads reports whether that is this node.
	Leads() bool
	// Ask sends a request to the other node, in the highest version that both have, at most max, and returns
	// its answer. Without a node that is known to decide, or when it is this one, the error is ErrNoController.
	Ask(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error)
	// Served returns the versions of the other node that was reached last, nil before the first. The list is not to be changed.
	Served() []kmsg.ApiVersionsResponseApiKey
}

// ErrNoController says that no other node is known to be the active controller.
var ErrNoController = errors.New("no other node is known to be the controller")

const (
	// forwardMax is how long the controller is looked for, as by Kafka's brokers.
	forwardMax = time.Minute
	// forwardPause is waited for before it is looked for again.
	forwardPause = 50 * time.Millisecond
)

// sendOn sends a request on to the active controller in an envelope and returns the body of the answer. ErrNoController says that this
// node has become the controller meanwhile, or that there is none.
func sendOn(ctx context.Context, active ActiveController, r *Request) (body []byte, err error) {
	req := kmsg.NewPtrEnvelopeRequest()
	req.RequestData, req.RequestPrincipal, req.ClientHostAddress = wire.AppendRequest(nil, r), appendPrincipal(nil, &r.Caller), r.Caller.Addr.AsSlice()
	answer, found := askActive(ctx, active, req, 0, func(a *kmsg.EnvelopeResponse) bool { return a.ErrorCode != kerr.NotController.Code })
	switch {
	case !found:
		return nil, ErrNoController
	case answer.ErrorCode != 0:
		return nil, kerr.ErrorForCode(answer.ErrorCode)
	}
	return wire.ParseResponse(answer.ResponseData, r)
}

// askActive looks for another node that decides a request, as long as ctx lets it, at most forwardMax.
func askActive[A kmsg.Response](ctx context.Context, active ActiveController, req kmsg.Request, max int16, decided func(A) bool) (answer A, found bool) {
	ctx, cancel := context.WithTimeout(ctx, forwardMax)
	defer cancel()
	for !active.Leads() {
		if resp, err := active.Ask(ctx, req, max); err == nil && decided(resp.(A)) {
			return resp.(A), true
		}
		select {
		case <-ctx.Done():
			return answer, false
		case <-time.After(forwardPause):
		}
	}
	return answer, false
}

// appendPrincipal appends Kafka's DefaultPrincipalData, version 0.
func appendPrincipal(b []byte, c *security.Caller) []byte {
	kind, name := c.Principal.Split()
	b = kbin.AppendCompactString(kbin.AppendCompactString(append(b, 0, 0), kind), name)
	return append(kbin.AppendBool(b, c.ByToken), 0)
}

// callerIn returns the client whose request an envelope holds.
func callerIn(req *kmsg.EnvelopeRequest) (c security.Caller, ok bool) {
	b := kbin.Reader{Src: req.RequestPrincipal}
	version, kind, name, byToken := b.Int16(), b.CompactString(), b.CompactString(), b.Bool()
	addr, _ := netip.AddrFromSlice(req.ClientHostAddress)
	return security.Caller{Principal: security.Principal(kind + ":" + name), Addr: addr.Unmap(), ByToken: byToken}, b.Ok() && version == 0
}

// decided returns a handler that has requests decided by the active controller, where that is: by here on this node.
func (s *Server) decided(here handler) handler {
	return func(ctx context.Context, r *Request, w *wire.Response) error {
		if s.Active == nil || s.Active.Leads() || barredFromTokens(r) {
			return here(ctx, r, w)
		}
		if err := w.Flush(); err != nil { // it takes a while
			return err
		}
		r.Account.Waiting(true)
		inner := *r
		inner.Body = bytes.Clone(r.Body)
		body, err := s.sendOnChecked(ctx, &inner)
		switch {
		case err == nil:
			w.Buf = append(w.Buf, s.throttleForwarded(r, body)...)
		case errors.Is(err, ErrNoController):
			r.Body = inner.Body
			return here(ctx, r, w) // which decides, or says NOT_CONTROLLER
		case errors.Is(err, kerr.UnsupportedVersion): // by a controller of another release: the client is to ask for the versions again
		default:
			s.Logger.Warn("the controller refuses a request that was sent on to it", "request", kmsg.NameForKey(r.Key), "err", err)
		}
		return err
	}
}
