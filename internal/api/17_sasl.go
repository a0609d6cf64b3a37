package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const (
	handshakeKey, handshakeVersionMax       = int16(kmsg.SASLHandshake), 1
	authenticateKey, authenticateVersionMax = int16(kmsg.SASLAuthenticate), 2

	versionsTriesMax         = 4           // the most ApiVersions requests before authentication
	unauthenticatedBodyMax   = 4 << 10     // the largest body that is decoded for an unauthenticated client
	reauthenticationInterval = time.Second // the minimum time between two re-authentications
)

// saslHandshake and saslAuthenticate only see requests that arrive outside a SASL exchange, and reject them. The
// exchange itself is handled by session.
func (s *Server) saslHandshake(context.Context, *Request, *kmsg.SASLHandshakeRequest) (*kmsg.SASLHandshakeResponse, error) {
	return &kmsg.SASLHandshakeResponse{ErrorCode: kerr.IllegalSaslState.Code}, nil
}

func (s *Server) saslAuthenticate(context.Context, *Request, *kmsg.SASLAuthenticateRequest) (*kmsg.SASLAuthenticateResponse, error) {
	return &kmsg.SASLAuthenticateResponse{ErrorCode: kerr.IllegalSaslState.Code, ErrorMessage: new("SaslAuthenticate request received after successful authentication")}, nil
}

// Mechanisms are the SASL mechanisms of a listener. sasl.Server implements it.
type Mechanisms interface {
	Mechanisms() []string
	Begin(mechanism string) sasl.Exchange
	SessionMax(mechanism string) time.Duration
}

// An Authenticator performs SASL authentication on a listener (KIP-43, KIP-152, KIP-368). It does not depend on a
// Server, because controllers authenticate to each other before their Server exists. (Kafka class
// SaslServerAuthenticator.)
type Authenticator struct {
	SASL     Mechanisms
	Versions wire.Handler // serves ApiVersions before authentication
	FrameMax int          // sasl.server.max.receive.size
	Now      func() time.Time
}

// NewSession returns the SASL state of a new connection. It is used as wire.ListenerSecurity.NewSession.
func (a *Authenticator) NewSession(of Request) wire.Session {
	return &session{Authenticator: a, conn: of.Conn, caller: security.Caller{Addr: of.Caller.Addr}}
}

// A phase is the kind of frame that a session expects next.
type phase int8

const (
	wantsVersionsOrHandshake phase = iota
	wantsHandshake
	wantsAuthenticate
	wantsToken // after SaslHandshake version 0, frames are raw SASL tokens
	wantsRequests
)

// A session is the SASL state machine of one connection. Each step depends only on the state, the frame and the time.
// It does no socket I/O and does not wait.
type session struct {
	*Authenticator
	conn *wire.Conn

	phase              phase
	tries              int
	exchange           sasl.Exchange
	requestedMechanism string          // the mechanism of the current exchange
	mechanism          string          // the mechanism of the first authentication; "" until it succeeds
	caller             security.Caller // has only the address until the first authentication succeeds
	expires            time.Time
	renewed            time.Time // when the last re-authentication began
}

// Step implements wire.Session.
func (s *session) Step(ctx context.Context, frame []byte) (wire.Step, error) {
	now := s.Now()
	if s.phase == wantsRequests {
		d := wire.NewDecoder(frame)
		switch key := d.Int16(); {
		case key == handshakeKey && now.Sub(s.renewed) >= reauthenticationInterval:
			s.phase, s.renewed = wantsHandshake, now
		case now.After(s.expires) && key != handshakeKey && key != authenticateKey:
			return wire.Step{}, wire.ErrSessionExpired
		default:
			return wire.Step{Pass: true}, nil
		}
	}
	switch {
	case len(frame) > s.FrameMax:
		return wire.Step{}, s.Expect(len(frame))
	case s.phase == wantsToken:
		step, err := s.token(ctx, frame, now)
		step.NoReauth = true
		return step, err
	}
	r, err := wire.ParseRequest(frame)
	if err != nil || r.Version < 0 {
		return wire.Step{}, errors.New("received data that is not a Kafka request before authentication; check the client's security.protocol")
	}
	return s.request(ctx, r, now)
}

// Expect implements wire.Session.
func (s *session) Expect(size int) error {
	switch {
	case size <= s.FrameMax:
	case s.phase != wantsRequests:
		return fmt.Errorf("a frame of %d bytes during SASL authentication exceeds sasl.server.max.receive.size (%d)", size, s.FrameMax)
	case s.Now().After(s.expires):
		return wire.ErrSessionExpired
	}
	return nil
}

func (s *session) request(ctx context.Context, r *Request, now time.Time) (wire.Step, error) {
	switch {
	case s.phase == wantsAuthenticate && r.Key == authenticateKey && r.Version <= authenticateVersionMax:
		return s.authenticate(ctx, r, now)
	case s.phase == wantsAuthenticate:
		return rejectDuringAuthentication(r)
	case r.Key == handshakeKey && r.Version <= handshakeVersionMax:
		return s.handshake(r)
	case s.phase == wantsVersionsOrHandshake && r.Key == apiVersionsKey && len(r.Body) <= unauthenticatedBodyMax:
		return s.versions(ctx, r)
	}
	return wire.Step{}, fmt.Errorf("unexpected Kafka request of type %s during SASL handshake; check the client's security.protocol", apiName(r.Key))
}

// versions serves ApiVersions before authentication. The client may repeat the request only after an error response.
func (s *session) versions(ctx context.Context, r *Request) (wire.Step, error) {
	r.Conn, r.Received = s.conn, metrics.StartStopwatch()
	w := wire.Response{Buf: wire.AppendResponseHeader(nil, r)}
	body := w.Mark()
	if err := s.Versions.Handle(ctx, r, &w); err != nil {
		return wire.Step{}, err
	}
	d := wire.NewDecoder(w.At(body))
	s.tries++
	if d.Int16() == 0 || s.tries == versionsTriesMax {
		s.phase = wantsHandshake
	}
	return wire.Step{Response: w.Buf}, nil
}

func (s *session) handshake(r *Request) (wire.Step, error) {
	req := kmsg.SASLHandshakeRequest{Version: r.Version}
	if err := req.ReadFrom(r.Body); err != nil {
		return wire.Step{}, fmt.Errorf("SaslHandshake: %w", errMalformed)
	}
	resp := &kmsg.SASLHandshakeResponse{SupportedMechanisms: s.SASL.Mechanisms()}
	if s.exchange = s.SASL.Begin(req.Mechanism); s.exchange == nil {
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return wire.Step{Response: frameOf(r, resp)}, fmt.Errorf("unsupported SASL mechanism %.40q", req.Mechanism)
	}
	s.requestedMechanism, s.phase = req.Mechanism, wantsAuthenticate
	if r.Version == 0 {
		s.phase = wantsToken
	}
	return wire.Step{Response: frameOf(r, resp)}, nil
}

// authenticate processes a SASL token that is wrapped in a SaslAuthenticate request.
func (s *session) authenticate(ctx context.Context, r *Request, now time.Time) (wire.Step, error) {
	d := wire.NewDecoder(r.Body)
	step, err := s.token(ctx, d.Bytes(r.Flexible()), now) // a malformed body yields an empty token, which every mechanism rejects
	resp := &kmsg.SASLAuthenticateResponse{SASLAuthBytes: step.Response, ErrorMessage: new("")}
	switch {
	case err != nil:
		resp.ErrorCode, resp.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(s.textOf(err))
	case step.Caller != nil && !step.Final:
		resp.SessionLifetimeMillis = max(s.expires.Sub(now).Milliseconds(), 1) // 0 would mean that the session never expires
	}
	step.Response, step.NoReauth = frameOf(r, resp), r.Version == 0
	return step, err
}

// token passes one client token to the mechanism, and completes the authentication if the mechanism has finished.
func (s *session) token(ctx context.Context, token []byte, now time.Time) (wire.Step, error) {
	if s.mechanism != "" && s.requestedMechanism != s.mechanism {
		return wire.Step{}, s.changed("SASL mechanism '%s' requested by client is not supported for re-authentication of mechanism '%s'", s.requestedMechanism, s.mechanism)
	}
	result, identity, err := s.exchange.Step(ctx, token, now)
	step := wire.Step{Response: append([]byte{}, result...)}
	switch {
	case err != nil:
		return wire.Step{}, s.failure(err.(*sasl.Failure))
	case identity == nil:
		if f := s.exchange.Rejection(); f != nil {
			step.Rejected = s.failure(f)
		}
		return step, nil
	case s.mechanism != "" && identity.Principal != s.caller.Principal:
		return wire.Step{}, s.changed("Cannot change principals during re-authentication from %s: %s", dotted(s.caller.Principal), dotted(identity.Principal))
	}
	s.phase, s.exchange, s.mechanism, s.expires = wantsRequests, nil, s.requestedMechanism, identity.Expires
	s.caller.Principal, s.caller.ByToken = identity.Principal, identity.ByToken
	if limit := s.SASL.SessionMax(s.mechanism); limit > 0 && (s.expires.IsZero() || s.expires.Sub(now) > limit) {
		s.expires = now.Add(limit)
	}
	step.Caller, step.Final = &s.caller, s.expires.IsZero()
	step.Group = identity.Group
	return step, nil
}

func (s *session) failure(f *sasl.Failure) error {
	return fmt.Errorf("%s, user %q: %w", s.requestedMechanism, f.User, f)
}

// changed returns the error for a client that re-authenticates with a different mechanism or principal.
func (s *session) changed(format string, from, to string) error {
	_, user := s.caller.Principal.Split()
	text := fmt.Sprintf(format, from, to)
	return &sasl.Failure{User: user, Reason: text, Text: text}
}

func dotted(p security.Principal) string {
	kind, name := p.Split()
	return kind + "." + name
}

// textOf returns the error message that the client receives for a failed authentication.
func (s *session) textOf(err error) string {
	if f, ok := errors.AsType[*sasl.Failure](err); ok && f.Text != "" {
		return f.Text
	}
	during := "authentication"
	if s.mechanism != "" {
		during = "re-authentication"
	}
	return "Authentication failed during " + during + " due to invalid credentials with SASL mechanism " + s.requestedMechanism
}

// rejectDuringAuthentication rejects a request other than SaslAuthenticate that arrives during a SASL exchange.
func rejectDuringAuthentication(r *Request) (wire.Step, error) {
	err := errcode.New(kerr.IllegalSaslState, "Unexpected Kafka request of type "+apiName(r.Key)+" during SASL authentication.")
	req := kmsg.RequestForKey(r.Key)
	if req == nil || r.Version > req.MaxVersion() || len(r.Body) > unauthenticatedBodyMax {
		return wire.Step{}, err
	}
	req.SetVersion(r.Version)
	if req.ReadFrom(r.Body) != nil {
		return wire.Step{}, err
	}
	check := &aclCheck{topLevel: findErrorFields(structOf(req.ResponseKind()).Type())} // for an API that is not served
	if i := slices.IndexFunc(specs(), func(a spec) bool { return a.key.Int16() == r.Key }); i >= 0 {
		check = specs()[i].checkFor(r.Version)
	}
	return wire.Step{Response: frameOf(r, check.reject(req, err))}, err
}

// frameOf encodes a response, including its header.
func frameOf(r *Request, resp kmsg.Response) []byte {
	resp.SetVersion(r.Version)
	return resp.AppendTo(wire.AppendResponseHeader(nil, r))
}
