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

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// An ActiveController gives access to the active controller, which may be on this node or on another one. Its methods may
// be called concurrently. rpc.Forwarder implements it.
type ActiveController interface {
	// Leads reports whether this node is the active controller.
	Leads() bool
	// Forward sends a client's request to the active controller and returns the body of the response. The error is
	// rpc.ErrNoController if no other node has processed the request as the active controller, and
	// rpc.ErrOutcomeUnknown if one may have.
	Forward(ctx context.Context, r *Request) (body []byte, err error)
	// Served returns the API versions of the controller that was reached last, or nil if none has been reached yet. The
	// caller must not modify the list.
	Served() []kmsg.ApiVersionsResponseApiKey
}

const (
	// forwardMax is how long a forwarded request waits for an active controller. Kafka's brokers wait equally long.
	forwardMax = time.Minute
	// forwardBackoff is the delay between two attempts to reach the active controller.
	forwardBackoff = 20 * time.Millisecond
	// ownChangeMax is how long the response to a change waits until this broker has applied it.
	ownChangeMax = 2 * time.Second
)

// callerIn returns the principal and address of the client whose request an envelope contains. ok is false if the
// principal cannot be parsed.
func callerIn(req *kmsg.EnvelopeRequest) (c security.Caller, ok bool) {
	b := kbin.Reader{Src: req.RequestPrincipal}
	version, kind, name, byToken := b.Int16(), b.CompactString(), b.CompactString(), b.Bool()
	addr, _ := netip.AddrFromSlice(req.ClientHostAddress)
	return security.Caller{Principal: security.Principal(kind + ":" + name), Addr: addr.Unmap(), ByToken: byToken}, b.Ok() && version == 0
}

// serveOnController has the active controller process a request: directly if it runs on this node, and by forwarding
// otherwise. It follows a change of the controller itself, because clients do not retry NOT_CONTROLLER for every API.
// It never repeats a change that may have been executed, because the client would get the result of the repetition, such
// as TOPIC_ALREADY_EXISTS for its own new topic. The client gets REQUEST_TIMED_OUT instead.
func (s *Server) serveOnController(ctx context.Context, a *api, r *Request, w *wire.Response) error {
	ctx, cancel := withGrace(ctx)
	defer cancel()
	if !s.Mode.Clustered() || a.tokenAPI && tokenRequestsForbidden(r) {
		return s.serveDecoded(ctx, a, r, w)
	}
	r.Body = bytes.Clone(r.Body)
	if err := w.Flush(); err != nil { // send earlier responses, because this one may take a while
		return err
	}
	search, cancel := context.WithTimeout(ctx, forwardMax)
	defer cancel()
	for retry := backoff.Fixed(forwardBackoff); search.Err() == nil; retry.Wait(search) {
		var err error
		if s.Active.Leads() {
			err = s.serveDecoded(reroutable(ctx), a, r, w)
		} else {
			err = s.forwardOnce(search, a, r, w)
		}
		notProcessed, mayBeProcessed := errors.Is(err, rpc.ErrNoController), errors.Is(err, rpc.ErrOutcomeUnknown)
		switch {
		case mayBeProcessed && a.changesMetadata():
			return s.serveWith(ctx, a, r, w, (*Server).reportUnknownOutcome)
		case !notProcessed && !mayBeProcessed:
			return err
		}
	}
	if ctx.Err() != nil {
		return errInterrupted
	}
	return s.serveDecoded(ctx, a, r, w) // returns NOT_CONTROLLER, unless this node has just become the active controller
}

// errOutcomeUnknown has the code that Kafka's brokers return if the controller does not respond in time.
var errOutcomeUnknown = errcode.New(kerr.RequestTimedOut, rpc.ErrOutcomeUnknown.Error())

func (s *Server) reportUnknownOutcome(_ context.Context, a *api, _ *Request, req kmsg.Request) (kmsg.Response, error) {
	return a.failChange(req, errOutcomeUnknown), nil
}

// forwardOnce makes one attempt to forward a request to the active controller on another node.
func (s *Server) forwardOnce(ctx context.Context, a *api, r *Request, w *wire.Response) (err error) {
	r.Account.Waiting(true)
	body, err := s.forwardProtected(ctx, a, r)
	switch {
	case err == nil:
		w.Buf = append(w.Buf, s.throttleForwarded(r, body)...)
	case errors.Is(err, rpc.ErrNoController):
	case errors.Is(err, rpc.ErrOutcomeUnknown):
		if a.changesMetadata() {
			s.Logger.Warn("a forwarded request got no response", "request", a.key.Name(), "by", r.Caller.Principal, "err", err)
		}
	case errors.Is(err, kerr.UnsupportedVersion): // the controller runs another release; the client reconnects and sends ApiVersions again
	default:
		s.Logger.Warn("the active controller rejected a forwarded request", "request", a.key.Name(), "err", err)
	}
	return err
}

// changesMetadata reports whether an API is one of the controller's, other than a query.
func (a *spec) changesMetadata() bool {
	return a.route == forwarded && a.trace != noChange
}

// awaitOwnChange waits until this broker has applied a change that the active controller has confirmed, so that the client's
// next request sees it. The change is committed either way, so the end of the wait is not an error.
func (s *Server) awaitOwnChange(ctx context.Context) (applied bool) {
	if s.CatchUp == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, ownChangeMax)
	defer cancel()
	return s.CatchUp(ctx) == nil
}

// sendToController forwards a request in the way that its API requires, and returns the body of the response.
func (s *Server) sendToController(ctx context.Context, a *api, r *Request) ([]byte, error) {
	if a.forward != nil {
		return a.forward(s, ctx, r)
	}
	return s.forwardAndAwait(ctx, r)
}

// forwardAndAwait forwards a request and, if it is a change, waits until this broker has applied it.
func (s *Server) forwardAndAwait(ctx context.Context, r *Request) ([]byte, error) {
	body, err := s.Active.Forward(ctx, r)
	if err == nil && s.apis[r.Key].changesMetadata() {
		s.awaitOwnChange(ctx)
	}
	return body, err
}
