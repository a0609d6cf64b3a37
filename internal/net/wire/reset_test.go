package wire

import (
	"context"
	"crypto/tls"
	"errors"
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
