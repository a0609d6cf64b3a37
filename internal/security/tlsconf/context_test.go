package tlsconf

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// listener parses lines of server.properties and returns the configuration of the listener "in".
func listener(lines ...string) config.Channel {
	b, _, err := config.Parse(strings.NewReader(strings.Join(lines, "\n")), "test", nil)
	return must(b, err).Channel("IN")
}

func load(o Options, lines ...string) (*Context, error) {
	o.Config = listener(lines...)
	if o.ReadFile == nil {
		o.ReadFile = os.ReadFile
	}
	return Load(o)
}

func mustServer(lines ...string) *Context { return must(load(Options{}, lines...)) }
func mustClient(lines ...string) *Context { return must(load(Options{ClientOnly: true}, lines...)) }

// inline formats PEM as a continued properties value, as Kafka's documentation does. The parsed value has no line
// breaks.
func inline(pem []byte) string {
	return strings.ReplaceAll(strings.TrimSpace(string(pem)), "\n", " \\\n  ")
}

func keysOf(ca *certs.CA, l certs.Leaf) string {
	cert, key, err := ca.Issue(l)
	return "ssl.keystore.type=PEM\nssl.keystore.key=" + inline(must(key, err)) + "\nssl.keystore.certificate.chain=" + inline(cert)
}

func keys(ca *certs.CA, name string, hosts ...string) string {
	return keysOf(ca, certs.Leaf{Name: name, Hosts: hosts})
}

func trust(cas ...*certs.CA) string {
	text := "ssl.truststore.type=PEM\nssl.truststore.certificates="
	for _, ca := range cas {
		text += inline(ca.CertPEM())
	}
	return text
}

func twoCAs() (ca, alien *certs.CA) { return must(certs.NewCA("ca")), must(certs.NewCA("alien")) }

// connect runs a handshake and returns the client's principal, or the error.
func connect(client *tls.Config, server *Context) any {
	state, err := handshake(client, server.Server())
	if err != nil {
		return err
	}
	p, err := server.Principal(state)
	if err != nil {
		return err
	}
	return p
}

const ok = "<nil>"

func contains(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %v, want %q in it", got, want)
	}
}

func TestClientAuth(t *testing.T) {
	ca, _ := twoCAs()
	f := func(sasl bool, setting, clientKeys, want string) {
		t.Helper()
		s := must(load(Options{SASL: sasl}, keys(ca, "b", "b"), trust(ca), setting))
		for _, version := range []string{"TLSv1.2", "TLSv1.3"} {
			contains(t, connect(mustClient(trust(ca), clientKeys, "ssl.enabled.protocols="+version).Client("b"), s), want)
		}
	}
	const required, requested = "ssl.client.auth=required", "ssl.client.auth=requested"
	alice, forged := keys(ca, "alice"), keys(must(certs.NewCA("ca")), "alice")
	f(false, "", alice, "User:ANONYMOUS")
	f(false, requested, "", "User:ANONYMOUS")
	f(false, requested, alice, "User:CN=alice")
	f(false, requested, forged, "tls: ")
	f(false, required, alice, "User:CN=alice")
	f(false, required, "", "tls: ")
	f(false, required, forged, "authority")
	f(false, required, keysOf(ca, certs.Leaf{Name: "alice", NotAfter: time.Now().AddDate(0, 0, -1)}), "expired")
	f(false, required+"\nssl.principal.mapping.rules=RULE:CN=(.*)/$1/U", alice, "User:ALICE")
	f(false, required+"\nssl.principal.mapping.rules=RULE:OU=(.*)/$1/", alice, `no rule in ssl.principal.mapping.rules matches the certificate subject "CN=alice"`)
	f(true, required, "", "User:ANONYMOUS")
	f(true, "listener.name.in."+required, "", "tls: ")
}

func TestClientVerifies(t *testing.T) {
	ca, alien := twoCAs()
	f := func(serverKeys, host, setting, want string) {
		t.Helper()
		contains(t, connect(mustClient(trust(ca), setting).Client(host), mustServer(serverKeys)), want)
	}
	const anyHost = "ssl.endpoint.identification.algorithm="
	b := keys(ca, "cn", "b", "::1")
	f(b, "b", "", "User:")
	f(b, "::1", "", "User:")
	f(b, "::2", "", "not ::2")
	f(b, "cn", "", "not cn")
	f(b, "", "", "valid for b")
	f(b, "c", anyHost, "User:")
	f(b, "b", "ssl.truststore.certificates=", "x509: ") // falls back to the system's CAs
	f(keys(ca, "cn"), "cn", "", "User:")
	f(keys(ca, "cn"), "b", "", "not b")
	f(keys(ca, "10.0.0.1"), "10.0.0.1", "", "SANs")
	f(keys(alien, "b", "b"), "b", anyHost, "unknown authority")
	f(keysOf(ca, certs.Leaf{Name: "b", NotAfter: time.Now().Add(-time.Hour)}), "b", anyHost, "expired")
}

func TestSettings(t *testing.T) {
	ca, _ := twoCAs()
	client := mustClient(trust(ca), "ssl.enabled.protocols=TLSv1,TLSv1.1,TLSv1.2,TLSv1.3").Client("b")
	f := func(setting, want string) {
		t.Helper()
		s, err := load(Options{}, keys(ca, "b"), setting)
		if err != nil {
			contains(t, err, want)
			return
		}
		state := must(handshake(client, s.Server()))
		contains(t, fmt.Sprintln(tls.CipherSuiteName(state.CipherSuite), tls.VersionName(s.Server().MinVersion), tls.VersionName(state.Version), s.Warnings()), want)
	}
	f("", "TLS 1.2 TLS 1.3 []")
	f("ssl.enabled.protocols=TLSv1.2", "TLS 1.2 TLS 1.2 []")
	f("ssl.enabled.protocols=TLSv1.1,TLSv1", "TLS 1.0 TLS 1.1 [ssl.enabled.protocols allows TLSv1,")
	f("ssl.enabled.protocols=TLSv1.1,TLSv1.3", "no gap")
	f("listener.name.in.ssl.enabled.protocols=SSLv3", "listener.name.in.ssl.enabled.protocols=SSLv3: want some of")
	f("ssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "AES_256_GCM_SHA384 TLS 1.2 TLS 1.2 []")
	f("ssl.cipher.suites=TLS_AES_256_GCM_SHA384", "TLS 1.3 TLS 1.3 [ssl.cipher.suites omits")
	f("ssl.cipher.suites=TLS_AES_256_GCM_SHA384,SSL_RSA_WITH_RC4_128_SHA", "which is weak")
	f("ssl.cipher.suites=TLS_AES_256_GCM_SHA384\nssl.enabled.protocols=TLSv1.2", "want at least one suite for")
	f("ssl.cipher.suites=TLS_DHE_RSA_WITH_AES_128_GCM_SHA256", "is not one): TLS_AES_128_GCM_SHA256")
	f("ssl.provider=Conscrypt", "[ssl.provider=Conscrypt has no effect")
	f("ssl.engine.factory.class=a.B", "ssl.engine.factory.class=a.B: want none")
	f("security.providers=a.B", "security.providers=a.B: want none")
	f("ssl.endpoint.identification.algorithm=none", "want https")
}

func TestClientAuthNeedsTruststore(t *testing.T) {
	ca, _ := twoCAs()
	const remedy = "set listener.name.in.ssl.truststore.location"
	for _, setting := range []string{"ssl.client.auth=required", "ssl.client.auth=requested"} {
		f := func(o Options, setting, want string) {
			t.Helper()
			_, err := load(o, keys(ca, "b"), setting)
			contains(t, err, want)
		}
		f(Options{}, setting, remedy)
		f(Options{SASL: true}, "listener.name.in."+setting, remedy)
		f(Options{SASL: true}, setting, ok) // it does not apply
		f(Options{ClientOnly: true}, setting, ok)

		running, changed := must(load(Options{}, keys(ca, "b"))), listener(keys(ca, "b"), "listener.name.in."+setting)
		_, err := running.Reload(changed)
		contains(t, err, "as before")
		_, err = running.Replace(changed)
		contains(t, err, remedy)
	}
}

func TestInterBrokerAcceptsItself(t *testing.T) {
	ca, alien := twoCAs()
	f := func(want string, lines ...string) {
		t.Helper()
		_, err := load(Options{InterBroker: true}, lines...)
		contains(t, err, want)
	}
	f(ok, keys(ca, "b"), trust(ca), "ssl.client.auth=required")
	f("unknown authority", keys(ca, "b"), trust(alien))
	f("could not connect", keys(ca, "b"), trust(ca), "ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")
}

func TestReloadRules(t *testing.T) {
	ca, alien := twoCAs()
	base := keys(ca, "b", "b", "::1") + "\n" + trust(ca)
	f := func(o Options, before, change, want string) {
		t.Helper()
		_, err := must(load(o, base, before)).Reload(listener(base, before, change))
		contains(t, err, want)
	}
	plain, inter := Options{}, Options{InterBroker: true}
	f(plain, "", keys(alien, "B", "c", "::1", "b"), ok)
	f(plain, "", keys(ca, "c", "b", "::1"), `DistinguishedName does not match: existing="CN=b", new="CN=c"`)
	f(plain, "", keys(ca, "b", "b"), "SubjectAltNames")
	f(plain, "ssl.allow.dn.changes=true", keys(ca, "c", "b", "::1"), ok)
	f(plain, "ssl.allow.dn.changes=true", keys(ca, "c", "::1"), "SubjectAltNames")
	f(plain, "ssl.allow.san.changes=true", keys(ca, "b"), ok)
	f(plain, "ssl.allow.san.changes=true", keys(ca, "c"), "DistinguishedName")
	f(plain, "", "ssl.truststore.certificates=", "Cannot remove the SSL truststore")
	f(plain, "", "ssl.keystore.key=\nssl.keystore.certificate.chain=", "Cannot remove the SSL keystore")
	f(plain, "ssl.truststore.certificates=", trust(ca), "Cannot add SSL truststore")
	f(plain, "", "listener.name.in.ssl.client.auth=required", `want "none" as before`)
	f(Options{SASL: true}, "ssl.client.auth=required", "listener.name.in.ssl.client.auth=required", `want "none" as before`)
	f(inter, "", trust(alien), "these settings")
	f(inter, "", trust(alien)+"\n"+keys(alien, "b", "b", "::1"), "add the new CA to every truststore first")
	f(inter, trust(ca, alien), keys(alien, "b", "b", "::1"), ok)
}

func TestReloadAfterExpiry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca, _ := twoCAs()
		c := must(load(Options{InterBroker: true}, trust(ca), keysOf(ca, certs.Leaf{Name: "b", NotAfter: time.Now().Add(time.Hour)})))
		time.Sleep(3 * time.Hour)
		contains(t, time.Until(c.NotAfter()), "-2h0m0s")
		_, err := c.Reload(listener(trust(ca), keys(ca, "b")))
		contains(t, err, ok)
	})
}

func TestLastCA(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := must(certs.NewCA("old"))
		time.Sleep(time.Hour)
		newer, alien := must(certs.NewCA("newer")), must(certs.NewCA("alien"))
		const verifies = "ssl.client.auth=required"
		contains(t, mustServer(keys(old, "b"), trust(old, newer), verifies).LastCA().Subject, "old")
		contains(t, mustServer(keys(newer, "b"), trust(old, newer), verifies).LastCA().Subject, "newer")
		contains(t, mustServer(keys(alien, "b"), trust(old, newer), verifies).LastCA().Subject, "newer")
		if ca := mustServer(keys(old, "b"), trust(old)).LastCA(); ca != nil {
			t.Errorf("a listener that verifies no peers depends on %v", ca.Subject)
		}
	})
}

func TestReloadOfFileEndsResumption(t *testing.T) {
	ca, alien := twoCAs()
	file := slices.Concat(ca.CertPEM(), alien.CertPEM())
	cfg := listener(keys(ca, "b"), "ssl.truststore.type=PEM", "ssl.truststore.location=f", "ssl.client.auth=required")
	s := must(Load(Options{Config: cfg, ReadFile: func(string) ([]byte, error) { return file, nil }}))
	if must(s.Reload(cfg)) != s {
		t.Error("got a new context for the same file")
	}
	client := mustClient(trust(ca), keys(alien, "alice")).Client("b")
	client.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	contains(t, connect(client, s), "User:CN=alice")

	file = file[:len(file)-100]
	_, err := s.Reload(cfg)
	contains(t, err, "ssl.truststore.location=f: PEM block 2 is corrupt or incomplete")
	contains(t, must(handshake(client, s.Server())).DidResume, "true")

	file = alien.CertPEM()
	s = must(s.Reload(cfg))
	contains(t, must(handshake(client, s.Server())).DidResume, "false")

	file = ca.CertPEM()
	contains(t, connect(client, must(s.Reload(cfg))), "didn't provide a certificate")
}

// A PEM key store can be a directory in the layout of a Kubernetes TLS Secret.
func TestKeyDirectory(t *testing.T) {
	ca, dir := must(certs.NewCA("ca")), t.TempDir()
	store := "ssl.keystore.type=PEM\nssl.keystore.location=" + filepath.ToSlash(dir)
	issue := func() {
		cert, key, err := ca.Issue(certs.Leaf{Name: "b", Hosts: []string{"b"}})
		must(0, errors.Join(err, os.WriteFile(filepath.Join(dir, "tls.crt"), cert, 0o600), os.WriteFile(filepath.Join(dir, "tls.key"), key, 0o600)))
	}
	issue()
	s := mustServer(store)
	contains(t, connect(mustClient(trust(ca)).Client("b"), s), "User:ANONYMOUS")
	issue()
	if must(s.Reload(listener(store))) == s {
		t.Error("the renewed certificate was not loaded")
	}
	must(0, os.Remove(filepath.Join(dir, "tls.crt")))
	_, err := s.Reload(listener(store))
	contains(t, err, "tls.crt")
}
