package broker

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/offline/dump"
	"github.com/gregor-kafka/gregor/internal/security/certs"
)

// A leakCheck tracks secrets, and adds everything that a broker exposes to the captured log, where it searches for them.
type leakCheck struct {
	*securedCluster
	secrets []string
}

func (s *leakCheck) track(secret string) string {
	s.secrets = append(s.secrets, secret)
	return secret
}

func (s *leakCheck) newSecret() string { return s.track("S" + rand.Text()) }

// newKey returns a key and its certificate in PEM.
func (s *leakCheck) newKey() (key, cert string) {
	c, k, err := s.ca.Issue(certs.Leaf{Name: "node", Hosts: []string{"n1"}})
	s.Must(err)
	s.track(strings.Split(string(k), "\n")[2])
	return string(k), string(c)
}

func (s *leakCheck) wantAuthentication(m sasl.Mechanism, works bool) {
	s.Helper()
	time.Sleep(2 * time.Second) // failures are logged at most once a second
	_, err := peer.Authenticate(s.Context(), s.dial(s.clientTLS("c")).c, "", m)
	fmt.Fprintln(s, err)
	if works != (err == nil) {
		s.Errorf("%s: got %v", m.Name(), err)
	}
}

func quoted(text string) string {
	text = strconv.Quote(text)
	return text[1 : len(text)-1]
}

// found returns the secrets that are in a text, as they are or as Go prints bytes.
func (s *leakCheck) found(text string) (list []string) {
	for _, secret := range s.secrets {
		forms := []string{secret, base64.RawStdEncoding.EncodeToString([]byte(secret)), fmt.Sprintf("%x", secret), strings.Trim(fmt.Sprint([]byte(secret)), "[]")}
		forms = append(forms, quoted(secret), quoted(strings.ToValidUTF8(secret, "?"))) // as in logged authentication errors
		if slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(text, form) }) {
			list = append(list, secret)
		}
	}
	return list
}

// No secret appears in logs, responses, metrics, panics or dumps (CVE-2019-12399, CVE-2026-33558).
func TestSecretsStayHidden(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		s := &leakCheck{securedCluster: f, secrets: []string{"pw-of-admin", "pw-of-bob"}}
		key, cert := s.newKey()
		webToken := s.newSecret()
		b := f.start("SASL_SSL", withAuthorizer, "super.users=User:admin", "ssl.keystore.location=", "ssl.keystore.key="+key, "ssl.keystore.certificate.chain="+cert,
			"ssl.key.password="+s.newSecret(), "delegation.token.secret.key="+s.newSecret(), "sasl.oauthbearer.client.credentials.client.secret="+s.newSecret(),
			"gregor.http.listener=n1:80", "gregor.http.token="+webToken, "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
			"gregor.sasl.oauthbearer.allow.unsecured=true",
			"listener.name.l.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientSecret="+s.newSecret()+";")
		client := f.client(f.clientTLS(""), as("admin"))
		s.useSCRAM(b, kadm.NewClient(client))
		s.useTokens(kadm.NewClient(client))
		s.alterSecrets(client)
		s.captureEndpoints(b, client, webToken)
		s.wantText(`"listener.name.l.ssl.keystore.key"`, s.logged())
		s.wantText(`failed_authentication_total{listener="L"} 7`, s.logged())
		s.wantText(`gregor_certificate_expiry_seconds{listener="L"} 3`, s.logged())
		s.capturePanic(b)
		if shown, open := s.stopAndDump(); len(shown) > 0 || len(s.secrets) < 30 || len(open) < 10 {
			t.Errorf("of %d secrets %q are shown, and %d with --secrets", len(s.secrets), shown, len(open))
		}
	})
}

// No secret is exposed when the broker uses PKCS12 and JKS stores, client certificates and signed JWTs.
func TestSecretsOfStoresAndSignaturesStayHidden(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		s := &leakCheck{securedCluster: f, secrets: []string{"pw-of-admin"}}
		store, trust := s.newSecret(), s.newSecret()
		s.writePKCS12(store, trust)
		public, private, _ := ed25519.GenerateKey(nil)
		f.files.Store("/jwks", fmt.Appendf(nil, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, base64.RawURLEncoding.EncodeToString(public)))
		b := f.start("SASL_SSL", withAuthorizer, "super.users=User:admin", "gregor.http.listener=n1:80", "gregor.http.token=scraper", "listener.name.l.ssl.client.auth=required",
			"ssl.keystore.type=PKCS12", "ssl.keystore.location=node.p12", "ssl.keystore.password="+store,
			"ssl.truststore.type=PKCS12", "ssl.truststore.location=ca.p12", "ssl.truststore.password="+trust,
			"sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=file:/jwks", "sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer=idp",
			"listener.name.l.oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler")
		_, alien, _ := ed25519.GenerateKey(nil)
		s.wantAuthentication(s.signed(private, time.Hour), true)
		s.wantAuthentication(s.signed(private, -time.Hour), false)
		s.wantAuthentication(s.signed(alien, time.Hour), false)
		f.wantTranscript(f.dial(f.clientTLS("")), "closed", 2*time.Second, versions)

		client, keyPassword := f.client(f.clientTLS("c"), as("admin")), s.newSecret()
		store = s.newSecret()
		s.writeJKS(store, keyPassword)
		use := func(store, key string) error {
			err := f.alter(client, 1, "ssl.keystore.type", "JKS", "ssl.keystore.location", "node.jks", "ssl.keystore.password", store, "ssl.key.password", key)
			fmt.Fprintln(s, err)
			return err
		}
		f.wantText("INVALID_REQUEST", use(s.newSecret(), keyPassword))
		f.wantText("INVALID_REQUEST", use(store, s.newSecret()))
		f.wantText("INVALID_REQUEST", f.alter(client, 1, "ssl.truststore.password", s.newSecret()))
		f.Must(use(store, keyPassword))
		s.wantAuthentication(s.signed(private, 2*time.Hour), true)
		s.captureEndpoints(b, client, "scraper")
		s.wantText(`failed_authentication_total{listener="L"} 3`, s.logged())
		s.capturePanic(b)
		if shown, open := s.stopAndDump(); len(shown) > 0 || len(open) < 2 {
			t.Errorf("%q are shown, and %d with --secrets", shown, len(open))
		}
	})
}

// stopAndDump stops node 1 and dumps its log directory. It returns the secrets that have leaked so far, and those that
// gregor dump --secrets prints.
func (s *leakCheck) stopAndDump() (shown, open []string) {
	s.Stop(1)
	var text strings.Builder
	for _, o := range []dump.Options{{PrintDataLog: true}, {JSON: true}} {
		o.FS = s.Node(1).Disk
		s.Must(dump.Files(s.Context(), s, []string{"/data"}, o))
		o.Secrets = true
		s.Must(dump.Files(s.Context(), &text, []string{"/data"}, o))
	}
	return s.found(s.logged()), s.found(text.String())
}

// newPair is like newKey, but returns the parsed key and certificate.
func (s *leakCheck) newPair() tls.Certificate {
	key, cert := s.newKey()
	pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
	s.Must(err)
	scalar, err := pair.PrivateKey.(*ecdsa.PrivateKey).Bytes()
	s.Must(err)
	s.track(string(scalar))
	return pair
}

func (s *leakCheck) writePKCS12(keysPassword, trustPassword string) {
	pair := s.newPair()
	data, err := pkcs12.Modern.Encode(pair.PrivateKey, pair.Leaf, nil, keysPassword)
	s.Must(err)
	s.files.Store("node.p12", data)
	block, _ := pem.Decode(s.ca.CertPEM())
	ca, err := x509.ParseCertificate(block.Bytes)
	s.Must(err)
	data, err = pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{ca}, trustPassword)
	s.Must(err)
	s.files.Store("ca.p12", data)
}

func (s *leakCheck) writeJKS(storePassword, keyPassword string) {
	pair, store := s.newPair(), keystore.New()
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	s.Must(err)
	entry := keystore.PrivateKeyEntry{PrivateKey: key, CertificateChain: []keystore.Certificate{{Type: "X.509", Content: pair.Leaf.Raw}}}
	s.Must(store.SetPrivateKeyEntry("node", entry, []byte(keyPassword)))
	var data bytes.Buffer
	s.Must(store.Store(&data, []byte(storePassword)))
	s.files.Store("node.jks", data.Bytes())
}

// signed returns an OAUTHBEARER mechanism with a signed JWT that expires after period.
func (s *leakCheck) signed(key ed25519.PrivateKey, period time.Duration) sasl.Mechanism {
	part := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"sub":"ann","aud":"kafka","iss":"idp","iat":1,"exp":%d}`, time.Now().Add(period).Unix())
	text := part([]byte(`{"alg":"EdDSA"}`)) + "." + s.track(part(claims))
	return oauth.Auth{Token: text + "." + s.track(part(ed25519.Sign(key, []byte(text))))}.AsMechanism()
}

func (s *leakCheck) useSCRAM(b *Broker, admin *kadm.Client) {
	for m, mechanism := range map[kadm.ScramMechanism]func(scram.Auth) sasl.Mechanism{1: scram.Auth.AsSha256Mechanism, 2: scram.Auth.AsSha512Mechanism} {
		for range 2 {
			pass := s.newSecret()
			_, err := admin.AlterUserSCRAMs(s.Context(), nil, []kadm.UpsertSCRAM{{User: "ann", Mechanism: m, Iterations: 4096, Password: pass}})
			s.Must(err)
			s.wantAuthentication(mechanism(scram.Auth{User: "ann", Pass: pass}), true)
			s.wantAuthentication(mechanism(scram.Auth{User: "ann", Pass: s.newSecret()}), false)
			r := b.quorum.Image().Scram(metadata.ScramKey{User: "ann", Mechanism: int8(m)})
			s.secrets = append(s.secrets, string(r.Salt), string(r.StoredKey), string(r.ServerKey))
		}
	}
}

func (s *leakCheck) useTokens(admin *kadm.Client) {
	token, err := admin.CreateDelegationToken(s.Context(), kadm.CreateDelegationToken{})
	s.Must(err)
	s.track(string(token.HMAC))
	for _, period := range []time.Duration{time.Hour, -time.Hour} {
		_, err = admin.ExpireDelegationToken(s.Context(), token.HMAC, period)
		s.Must(err)
		s.wantAuthentication(scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}.AsSha256Mechanism(), period > 0)
		claims := base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"sub":"ann","exp":%d}`, time.Now().Add(period).Unix()))
		s.wantAuthentication(oauth.Auth{Token: "eyJhbGciOiJub25lIn0." + s.track(claims) + "."}.AsMechanism(), period > 0)
	}
}

func (s *leakCheck) alterSecrets(client *kgo.Client) {
	key, cert := s.newKey()
	pass := s.newSecret()
	s.Must(s.alter(client, 1, "ssl.keystore.key", key, "ssl.keystore.certificate.chain", cert, "plain.sasl.jaas.config", strings.Replace(plainEntry, "pw-of-bob", pass, 1)))
	s.wantAuthentication(plain.Auth{User: "bob", Pass: pass}.AsMechanism(), true)
	s.wantAuthentication(plain.Auth{User: "bob", Pass: "pw-of-bob"}.AsMechanism(), false)
	fmt.Fprintln(s, s.alter(client, 1, "plain.sasl.jaas.config", strings.Replace(plainEntry, "pw-of-bob", `"`+s.newSecret(), 1)))
	for _, k := range config.Keys(config.ScopeBroker) {
		if k.Sensitive() { // most are rejected
			fmt.Fprintln(s, s.alter(client, 1, k.Name, s.newSecret()))
		}
	}
}

// captureEndpoints captures the broker's responses to DescribeConfigs, /metrics and /health.
func (s *leakCheck) captureEndpoints(b *Broker, client *kgo.Client, webToken string) {
	configs, err := (&kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: 4, ResourceName: "1"}}}).RequestWith(s.Context(), client)
	s.Must(err)
	s.Must(json.NewEncoder(s).Encode(configs))
	for _, path := range []string{"/metrics", "/health"} {
		fmt.Fprintln(s, s.get(b, path, webToken))
	}
}

// capturePanic panics with the structs that hold secrets, and captures what the runtime would print.
func (s *leakCheck) capturePanic(b *Broker) {
	defer func() {
		stacks := make([]byte, 1<<20)
		fmt.Fprintf(s, "%v\n%s", recover(), stacks[:runtime.Stack(stacks, true)])
	}()
	c, ch := b.settings.Now(), b.channels.Find("L")
	panic(fmt.Sprintf("%+v %#v %+v %+v %+v %+v", c, *c, c.Channel("L"), b.settings.Rules(), ch.SASL, ch.TLS.Load()))
}
