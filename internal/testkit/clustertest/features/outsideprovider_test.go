package features

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// A provider publishes one signing key.
type provider struct {
	*world
	key atomic.Pointer[jose.JSONWebKey]
}

func (w *world) serveProvider() *provider {
	p := &provider{world: w}
	p.rotate("first")
	w.serve(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(out).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{p.key.Load().Public()}})
	}), func(out http.ResponseWriter, _ *http.Request) { out.WriteHeader(http.StatusForbidden) })
	p.configure("keys")
	return p
}

func (p *provider) configure(path string) {
	const prefix = "listener.name.sasl_plaintext.oauthbearer."
	p.Configure(strings.Fields("listeners=SASL_PLAINTEXT://n1:9092 sasl.enabled.mechanisms=OAUTHBEARER "+
		prefix+"sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler "+
		"sasl.oauthbearer.expected.audience=kafka sasl.oauthbearer.expected.issuer=provider "+
		"sasl.oauthbearer.jwks.endpoint.refresh.ms=60000 sasl.oauthbearer.jwks.endpoint.url=http://"+serviceAddress+"/"+path), 1)
}

func (p *provider) rotate(id string) {
	_, key, err := ed25519.GenerateKey(nil)
	p.Must(err)
	p.key.Store(&jose.JSONWebKey{Key: key, KeyID: id})
}

// login returns the options of a client whose token is signed with the current key.
func (p *provider) login() []kgo.Opt {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: *p.key.Load()}, nil)
	p.Must(err)
	now := time.Now().Unix()
	signed, err := signer.Sign(fmt.Appendf(nil, `{"sub":"ann","aud":"kafka","iss":"provider","iat":%d,"exp":%d}`, now, now+86400))
	p.Must(err)
	token, err := signed.CompactSerialize()
	p.Must(err)
	return []kgo.Opt{kgo.SASL(oauth.Auth{Token: token}.AsMechanism())}
}

func (p *provider) accepts(login []kgo.Opt) bool {
	ctx, cancel := context.WithTimeout(p.Context(), 30*time.Second)
	defer cancel()
	client := p.FastClient(login...)
	defer client.Close()
	return client.Ping(ctx) == nil
}

func TestIdentityProvider(t *testing.T) {
	eachCell(t, allFailures, func(w *world, f failure, restart bool) {
		p := w.serveProvider()
		w.Start(1)
		defer w.Stop(1)
		first := p.login()
		w.Must(harness.TryCreate(w.Context(), w.FastClient(first...), harness.Assigned("local", 1)))
		w.wantServed(first, "a")

		w.failing.Store(&f)
		if restart {
			w.restart(5*time.Second, 1)
		}
		w.awaitProblem(1, problem.SigningKeysStale, true)
		w.wantServed(first, "a", "b")
		p.rotate("second")
		w.Want("a key that the node has not read", p.accepts(p.login()), false)

		w.failing.Store(nil)
		w.awaitProblem(1, problem.SigningKeysStale, false)
		w.wantServed(p.login(), "a", "b", "c")
		w.Want("the revoked key", p.accepts(first), false)
	})
}

func TestRevokedKeyDoesNotReturn(t *testing.T) {
	runWorld(t, "", func(w *world) {
		p := w.serveProvider()
		w.Start(1)
		first := p.login()
		p.rotate("second")
		w.restart(time.Second, 1)
		w.Want("after a restart", p.accepts(first), false)

		second := p.login()
		p.rotate("third")
		time.Sleep(2 * time.Minute)
		w.failing.Store(new(outage))
		w.restart(time.Second, 1)
		w.Want("after a refresh", []bool{p.accepts(first), p.accepts(second), p.accepts(p.login())}, "[false false true]")
		w.Stop(1)

		p.configure("other-tenant")
		w.wantRejectedStartup("sasl.oauthbearer.jwks.endpoint.url", 1)
	})
}
