package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/neterr"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A heldSession passes the first frame to a Handler, as a SASL session does with ApiVersions.
type heldSession struct{ Handler }

func (s heldSession) Step(ctx context.Context, _ []byte) (Step, error) {
	return Step{}, s.Handle(ctx, nil, nil)
}
func (heldSession) Expect(int) error { return nil }

func TestUnservedConnectionsAreReset(t *testing.T) {
	for _, protocol := range []string{"PLAINTEXT", "SSL", "SASL_SSL"} {
		for _, cause := range []string{"disconnect", "shutdown", "not ready", "eviction"} {
			if cause == "eviction" && protocol != "SASL_SSL" {
				continue
			}
			t.Run(protocol+"/"+cause, func(t *testing.T) {
				held := make(chan struct{})
				cfg := Config{Handler: handlerFunc(func(ctx context.Context, _ *Request, _ *Response) error {
					close(held)
					if cause != "not ready" {
						<-ctx.Done()
					}
					return ErrStarting
				})}
				var trust *tls.Config
				if protocol != "PLAINTEXT" {
					cfg.Security, trust = tlsSecurity(t)
				}
				if protocol == "SASL_SSL" {
					l := cfg.Security["PLAINTEXT"]
					l.Protocol, l.FrameMax = security.SASLSSL, 100
					l.NewSession = func(Request) Session { return heldSession{cfg.Handler} }
				}
				s, addr := startServer(t, cfg)
				c := dial(t, addr)
				if trust != nil {
					c = tls.Client(c, trust)
				}
				if _, err := c.Write(frame(1, nil)); err != nil {
					t.Fatal(err)
				}
				<-held
				switch cause {
				case "disconnect":
					s.DisconnectAll()
				case "shutdown":
					s.Shutdown(t.Context())
				case "eviction":
					s.pending.displace(0)
				}
				if _, _, err := readResponse(c); errors.Is(err, io.EOF) || !neterr.Broken(err) {
					t.Errorf("got %v, want a reset", err)
				}
			})
		}
	}
}

func TestConnectionAcceptedDuringShutdownIsReset(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	c := dial(t, ln.Addr().String())
	accepted, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	s := NewServer(Config{})
	s.Shutdown(t.Context())
	s.open("PLAINTEXT", accepted)
	if _, _, err := readResponse(c); errors.Is(err, io.EOF) || !neterr.Broken(err) {
		t.Errorf("got %v, want a reset", err)
	}
}

// A deferredResult finishes a response with an error, or with an empty body.
type deferredResult struct{ err error }

func (d deferredResult) Finish(context.Context, *Response) error { return d.err }

func TestResetOnlyBeforeFirstResponse(t *testing.T) {
	const metadataKey = 3
	for _, deferred := range []bool{false, true} {
		for name, tt := range map[string]struct {
			firstKey byte
			err      error // of the second request; without one, the server shuts down instead
			reset    bool
		}{
			"unavailable after ApiVersions": {apiVersionsKey, fmt.Errorf("wrapped: %w", UnavailableError("stalled")), true},
			"shutdown after ApiVersions":    {apiVersionsKey, nil, true},
			"malformed after ApiVersions":   {apiVersionsKey, errors.New("malformed"), false},
			"unavailable after Metadata":    {metadataKey, UnavailableError("stalled"), false},
			"shutdown after Metadata":       {metadataKey, nil, false},
		} {
			t.Run(fmt.Sprint(name, "/deferred=", deferred), func(t *testing.T) {
				s, addr := startServer(t, Config{Handler: handlerFunc(func(_ context.Context, r *Request, w *Response) (err error) {
					if r.CorrelationID == 2 {
						err = tt.err
					}
					if deferred && r.Key != apiVersionsKey {
						w.Defer(deferredResult{err})
						return nil
					}
					return err
				})})
				c, first := dial(t, addr), frame(1, nil)
				first[5] = tt.firstKey
				c.Write(first)
				if _, _, err := readResponse(c); err != nil {
					t.Fatal(err)
				}
				if tt.err == nil {
					s.Shutdown(t.Context())
				} else {
					c.Write(frame(2, nil))
				}
				_, _, err := readResponse(c)
				if closed := errors.Is(err, io.EOF); closed == tt.reset || !closed && !neterr.Broken(err) {
					t.Errorf("got %v, want a reset: %t", err, tt.reset)
				}
			})
		}
	}
}
