package schemaregistry_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"testing"

	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
	"github.com/gregor-kafka/gregor/internal/web"
)

func TestInterBrokerUsersCannotSignIn(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		interBroker := []string{"inter.broker.listener.name=USERS", "sasl.mechanism.inter.broker.protocol=PLAIN"}
		n.startSecured(interBroker...)
		basic(n.Client, "root", "pw-root").WantError("GET /subjects", "", 40101, "reserved for other brokers")
		n.wantText(n.cluster.Captured.String(), "no client can authenticate")

		n.startSecured(append(interBroker, "listeners=USERS://n1:9092")...)
		wantPrincipal(basic(n.Client, "alice", "pw-alice"), "User:alice")
	})
}

func TestNoCredentialsOverPlainHTTP(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		remote := registrytest.New(n, "http://n1:8081", n.cluster.Dial)
		wantRejected := func(c registrytest.Client, remedy string) {
			n.Helper()
			c.WantError("GET /subjects", "", 40301, "not encrypted", remedy)
			if challenge := c.Do("GET /subjects", "").Header.Get("WWW-Authenticate"); challenge != "" {
				n.Errorf("the response asks for credentials: %s", challenge)
			}
		}
		n.startSecured()
		alice := basic(remote, "alice", "pw-alice")
		wantRejected(remote, "gregor.registry.tls=true")
		wantRejected(alice, "gregor.registry.tls=true")
		wantRejected(basic(remote, "alice", "wrong"), "gregor.registry.tls=true")
		wantRejected(remote.With("Authorization", "Bearer abc"), "gregor.registry.tls=true")
		wantRejected(alice.With("X-Forwarded-Proto", "http"), "use HTTPS to the proxy")
		wantRejected(basic(n.Client, "alice", "pw-alice").With("X-Forwarded-For", "192.0.2.1"), "make it send X-Forwarded-Proto")
		wantPrincipal(alice.With("X-Forwarded-Proto", "https"), "User:alice")

		n.startSecured("gregor.registry.anonymous=true")
		remote.Must("GET /subjects", "")
		wantRejected(alice, "gregor.registry.tls=true")

		n.users = nil
		n.start("gregor.accept.open.access=true")
		alice.Must("GET /subjects", "") // a cluster without users ignores the header
	})
}

func TestExcludedAddressCannotSignIn(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.startSecured("max.connections.per.ip.overrides=192.0.2.66:0")
		alice := basic(n.Client, "alice", "pw-alice")
		wantPrincipal(alice, "User:alice")
		alice.With("X-Forwarded-For", "192.0.2.66").With("X-Forwarded-Proto", "https").WantError("GET /subjects", "", 40101, "max.connections.per.ip")
	})
}

func TestListenerNeedsPasswordAndCertificate(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		ca, err := certs.NewCA("ca")
		n.check(err)
		registryCA, err := certs.NewCA("registry")
		n.check(err)
		n.startWithTLS(ca, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_SSL", "listener.name.users.ssl.client.auth=required",
			"listener.name.gregor_registry.ssl.truststore.certificates="+string(ca.CertPEM())+string(registryCA.CertPEM()))
		wantPrincipal(basic(n.tlsClient(ca, ca), "alice", "pw-alice"), "User:alice")
		basic(n.tlsClient(ca, nil), "alice", "pw-alice").WantError("GET /subjects", "", 40101, "requires a client certificate")
		n.tlsClient(ca, ca).WantError("GET /subjects", "", 40101, "in addition to the certificate")
		wantPrincipal(basic(n.tlsClient(ca, registryCA), "alice", "pw-alice"), "User:CN=erin")
	})
}

func TestWrongPasswordLocksOutOnlyItself(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.startSecured()
		stale := basic(n.Client, "carol", "stale")
		for range web.AttemptBurst {
			stale.WantError("GET /subjects", "", 40101)
		}
		stale.WantError("GET /subjects", "", 429)
		n.wantText(stale.Do("GET /subjects", "").Header.Get("Retry-After"), "6")
		wantPrincipal(basic(n.Client, "carol", "pw-carol"), "User:carol")
	})
}

// startWithTLS is startSecured with a registry that requests client certificates.
func (n *node) startWithTLS(ca *certs.CA, settings ...string) {
	cert, key, err := ca.Issue(certs.Leaf{Name: "node", Hosts: []string{"n1"}})
	n.check(err)
	n.startSecured(append([]string{
		"gregor.registry.tls=true", "listener.name.gregor_registry.ssl.client.auth=requested", "ssl.keystore.type=PEM", "ssl.truststore.type=PEM",
		"ssl.keystore.key=" + string(key), "ssl.keystore.certificate.chain=" + string(cert), "ssl.truststore.certificates=" + string(ca.CertPEM()),
	}, settings...)...)
}

// tlsClient trusts ca, and has a certificate unless issuer is nil.
func (n *node) tlsClient(ca, issuer *certs.CA) registrytest.Client {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca.CertPEM())
	if issuer != nil {
		cert, key, err := issuer.Issue(certs.Leaf{Name: "erin"})
		n.check(err)
		pair, err := tls.X509KeyPair(cert, key)
		n.check(err)
		config.Certificates = []tls.Certificate{pair}
	}
	c := registrytest.New(n, "https://n1:8081", n.cluster.Dial)
	c.Transport.(*http.Transport).TLSClientConfig = config
	return c
}
