package oauth

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func wantPart(t *testing.T, got any, part string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), part) {
		t.Errorf("got %v, want %q in it", got, part)
	}
}

func options(entry string, settings ...string) Options {
	text := "sasl.oauthbearer.expected.audience=kafka,gregor\nsasl.oauthbearer.expected.issuer=idp\n" + strings.Join(settings, "\n")
	return Options{Config: must(config.ParseClient(strings.NewReader(text), "")), Entry: must(jaas.Parse("M required " + entry + ";")), Logger: slog.New(slog.DiscardHandler)}
}

// A provider is a fake identity provider at http://idp, on an in-memory network.
type provider struct {
	handler  atomic.Pointer[http.HandlerFunc]
	requests atomic.Int64
}

func newProvider(t *testing.T, o *Options) *provider {
	p, network := &provider{}, new(memnet.Network)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.requests.Add(1)
		(*p.handler.Load())(w, r)
	})}
	go server.Serve(must(network.AddHost("idp").Listen(t.Context(), "tcp", ":80")))
	t.Cleanup(func() { server.Close() })
	o.Dial = network.AddHost("broker").Dial
	return p
}

func (p *provider) serve(h http.HandlerFunc) { p.handler.Store(&h) }

// wantRequests checks the number of requests since the previous call.
func (p *provider) wantRequests(t *testing.T, want int64) {
	t.Helper()
	synctest.Wait()
	if got := p.requests.Swap(0); got != want {
		t.Errorf("got %d requests, want %d", got, want)
	}
}

func response(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func TestEndpointFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := options("", JWKSKey+"=http://user:secret@idp/keys?key=secret")
		p := newProvider(t, &o)
		f := func(h http.HandlerFunc, want string, requests int64) {
			t.Helper()
			p.serve(h)
			start := time.Now()
			_, err := NewValidator(t.Context(), o)
			wantPart(t, err, JWKSKey+"=http://idp/keys: "+want)
			p.wantRequests(t, requests)
			if took := time.Since(start); took > 10*time.Second {
				t.Errorf("took %v", took)
			}
		}
		f(response(404, ""), "HTTP status 404", 1)
		f(response(503, ""), "HTTP status 503", 8)
		f(response(200, "{}"), "invalid JWKS", 1)
		f(response(200, `{"keys":[]}`+strings.Repeat(" ", bodySizeMax)), "content is larger than", 1)
		f(hang, "context deadline exceeded", 1)
		f(http.RedirectHandler("/again", http.StatusFound).ServeHTTP, "redirected", 1+redirectCountMax)
	})
}

func TestEndpointTLS(t *testing.T) {
	server := httptest.NewUnstartedServer(response(200, `{"keys":[]}`))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	f := func(entry, want string) {
		t.Helper()
		o := options(entry, JWKSKey+"="+server.URL, "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=1", "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms=1")
		o.Dial = new(net.Dialer).DialContext
		v, err := NewValidator(t.Context(), o)
		wantPart(t, err, want)
		if err == nil {
			v.Close()
		}
	}
	f("", "failed to verify certificate")
	f(fmt.Sprintf("ssl.truststore.type=PEM ssl.truststore.certificates=%q", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})), "<nil>")
}
