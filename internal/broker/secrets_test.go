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
	"github.com/gregor-kafka/gregor/internal/offline/dump"
	"github.com/gregor-kafka/gregor/internal/peer"
	"github.com/gregor-kafka/gregor/internal/security/certs"
)

// A spy knows secrets, and collects in the fort's log all that a broker shows.
type spy struct {
	*fort
	secrets []string
}

func (s *spy) knows(secret string) string {
	s.secrets = append(s.secrets, secret)
	return secret
}

func (s *spy) newSecret() string { return s.knows("S" + rand.Text()) }

// newKey returns a key and its certificate in PEM.
func (s *spy) newKey() (key, cert string) {
	c, k, err := s.ca.Issue(certs.Leaf{Name: "node", Hosts: []string{"n1"}})
	s.must(err)
	s.knows(strings.Split(string(k), "\n")[2])
	return string(k), string(c)
}

func (s *spy) logsIn(m sasl.Mechanism, works bool) {
	s.Helper()
	time.Sleep(2 * time.Second) // each failure gets its line
	_, err := peer.Login(s.Context(), s.dial(s.tlsOf("c")).c, "", m)
	if fmt.Fprintln(s, err); works != (err == nil) {
		s.Errorf("%s: got %v", m.Name(), err)
	}
}

func quoted(text string) string {
	text = strconv.Quote(text)
	return text[1 : len(text)-1]
}

// found returns the secrets that are in a text, as they are or as Go prints bytes.
func (s *spy) found(text string) (list []string) {
	for _, secret := range s.secrets {
		forms := []string{secret, base64.RawStdEncoding.EncodeToString([]byte(secret)), fmt.Sprintf("%x", secret), strings.Trim(fmt.Sprint([]byte(secret)), "[]")}
		forms = append(forms, quoted(secret), quoted(strings.ToValidUTF8(secret, "?"))) // as errors of logins are logged
		if slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(text, form) }) {
			list = append(list, secret)
		}
	}
	return list
}

// CVE-2019-12399, CVE-2026-33558
func TestSecretsStayHidden(t *testing.T) {
	inFort(t, func(f *fort) {
		s := &spy{fort: f, secrets: []string{"pw-of-admin", "pw-of-bob"}}
		key, cert := s.newKey()
		webToken := s.newSecret()
		b := f.start("SASL_SSL", withAuthorizer, "super.users=User:admin", "ssl.keystore.location=", "ssl.keystore.key="+key, "ssl.keystore.certificate.chain="+cert,
			"ssl.key.password="+s.newSecret(), "delegation.token.secret.key="+s.newSecret(), "sasl.oauthbearer.client.credentials.client.secret="+s.newSecret(),
			"gregor.http.listener=n1:80", "gregor.http.token="+webToken, "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
			"gregor.sasl.oauthbearer.allow.unsecured=true",
			"listener.name.l.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientSecret="+s.newSecret()+";")
		client := f.client(f.tlsOf(""), as("admin"))
		s.useSCRAM(b, kadm.NewClient(client))
		s.useTokens(kadm.NewClient(client))
		s.alterSecrets(client)
		s.look(b, client, webToken)
		s.want(`"listener.name.l.ssl.keystore.key"`, s.logged())
		s.want(`failed_authentication_total{listener="L"} 7`, s.logged())
		s.want(`gregor_certificate_expiry_seconds{listener="L"} 3`, s.logged())
		s.panics(b)
		if shown, open := s.stopAndDump(b); len(shown) > 0 || len(s.secrets) < 30 || len(open) < 10 {
			t.Errorf("of %d secrets %q are shown, and %d with --secrets", len(s.secrets), shown, len(open))
		}
	})
}

// The same with Java's stores, certificates of clients, and tokens that are verified.
func TestSecretsOfStoresAndSignaturesStayHidden(t *testing.T) {
	inFort(t, func(f *fort) {
		s := &spy{fort: f, secrets: []string{"pw-of-admin"}}
		store, trust := s.newSecret(), s.newSecret()
		s.writePKCS12(store, trust)
		public, private, _ := ed25519.GenerateKey(nil)
		f.files.Store("/jwks", fmt.Appendf(nil, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, base64.RawURLEncoding.EncodeToString(public)))
		b := f.start("SASL_SSL", withAuthorizer, "super.users=User:admin", "gregor.http.listener=n1:80", "listener.name.l.ssl.client.auth=required",
			"ssl.keystore.type=PKCS12", "ssl.keystore.location=node.p12", "ssl.keystore.password="+store,
			"ssl.truststore.type=PKCS12", "ssl.truststore.location=ca.p12", "ssl.truststore.password="+trust,
			"sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=file:/jwks", "sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer=idp",
			"listener.name.l.oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler")
		_, alien, _ := ed25519.GenerateKey(nil)
		s.logsIn(s.signed(private, time.Hour), true)
		s.logsIn(s.signed(private, -time.Hour), false)
		s.logsIn(s.signed(alien, time.Hour), false)
		f.hears(f.dial(f.tlsOf("")), "closed", 2*time.Second, versions)

		client, keyPassword := f.client(f.tlsOf("c"), as("admin")), s.newSecret()
		store = s.newSecret()
		s.writeJKS(store, keyPassword)
		use := func(store, key string) error {
			err := f.alter(client, 1, "ssl.keystore.type", "JKS", "ssl.keystore.location", "node.jks", "ssl.keystore.password", store, "ssl.key.password", key)
			fmt.Fprintln(s, err)
			return err
		}
		f.want("INVALID_REQUEST", use(s.newSecret(), keyPassword))
		f.want("INVALID_REQUEST", use(store, s.newSecret()))
		f.want("INVALID_REQUEST", f.alter(client, 1, "ssl.truststore.password", s.newSecret()))
		f.must(use(store, keyPassword))
		s.logsIn(s.signed(private, 2*time.Hour), true)
		s.look(b, client, "")
		s.want(`failed_authentication_total{listener="L"} 3`, s.logged())
		s.panics(b)
		if shown, open := s.stopAndDump(b); len(shown) > 0 || len(open) < 2 {
			t.Errorf("%q are shown, and %d with --secrets", shown, len(open))
		}
	})
}

// stopAndDump returns the secrets that have been shown, and those that gregor dump --secrets shows.
func (s *spy) stopAndDump(b *Broker) (shown, open []string) {
	stop(s, b)
	var text strings.Builder
	for _, o := range []dump.Options{{PrintDataLog: true}, {JSON: true}} {
		o.FS = s.disks[1]
		s.must(dump.Files(s.Context(), s, []string{"/data1"}, o))
		o.Secrets = true
		s.must(dump.Files(s.Context(), &text, []string{"/data1"}, o))
	}
	return s.found(s.logged()), s.found(text.String())
}

// newPair is newKey, parsed.
func (s *spy) newPair() tls.Certificate {
	key, cert := s.newKey()
	pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
	s.must(err)
	scalar, err := pair.PrivateKey.(*ecdsa.PrivateKey).Bytes()
	s.must(err)
	s.knows(string(scalar))
	return pair
}

func (s *spy) writePKCS12(keysPassword, trustPassword string) {
	pair := s.newPair()
	data, err := pkcs12.Modern.Encode(pair.PrivateKey, pair.Leaf, nil, keysPassword)
	s.must(err)
	s.files.Store("node.p12", data)
	block, _ := pem.Decode(s.ca.CertPEM())
	ca, err := x509.ParseCertificate(block.Bytes)
	s.must(err)
	data, err = pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{ca}, trustPassword)
	s.must(err)
	s.files.Store("ca.p12", data)
}

func (s *spy) writeJKS(storePassword, keyPassword string) {
	pair, store := s.newPair(), keystore.New()
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	s.must(err)
	entry := keystore.PrivateKeyEntry{PrivateKey: key, CertificateChain: []keystore.Certificate{{Type: "X.509", Content: pair.Leaf.Raw}}}
	s.must(store.SetPrivateKeyEntry("node", entry, []byte(keyPassword)))
	var data bytes.Buffer
	s.must(store.Store(&data, []byte(storePassword)))
	s.files.Store("node.jks", data.Bytes())
}

// signed logs in with a JWT that lasts for a period.
func (s *spy) signed(key ed25519.PrivateKey, period time.Duration) sasl.Mechanism {
	part := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"sub":"ann","aud":"kafka","iss":"idp","iat":1,"exp":%d}`, time.Now().Add(period).Unix())
	text := part([]byte(`{"alg":"EdDSA"}`)) + "." + s.knows(part(claims))
	return oauth.Auth{Token: text + "." + s.knows(part(ed25519.Sign(key, []byte(text))))}.AsMechanism()
}

func (s *spy) useSCRAM(b *Broker, admin *kadm.Client) {
	for m, mechanism := range map[kadm.ScramMechanism]func(scram.Auth) sasl.Mechanism{1: scram.Auth.AsSha256Mechanism, 2: scram.Auth.AsSha512Mechanism} {
		for range 2 {
			pass := s.newSecret()
			_, err := admin.AlterUserSCRAMs(s.Context(), nil, []kadm.UpsertSCRAM{{User: "ann", Mechanism: m, Iterations: 4096, Password: pass}})
			s.must(err)
			s.logsIn(mechanism(scram.Auth{User: "ann", Pass: pass}), true)
			s.logsIn(mechanism(scram.Auth{User: "ann", Pass: s.newSecret()}), false)
			r := b.quorum.Image().Scram(metadata.ScramKey{User: "ann", Mechanism: int8(m)})
			s.secrets = append(s.secrets, string(r.Salt), string(r.StoredKey), string(r.ServerKey))
		}
	}
}

func (s *spy) useTokens(admin *kadm.Client) {
	token, err := admin.CreateDelegationToken(s.Context(), kadm.CreateDelegationToken{})
	s.must(err)
	s.knows(string(token.HMAC))
	for _, period := range []time.Duration{time.Hour, -time.Hour} {
		_, err = admin.ExpireDelegationToken(s.Context(), token.HMAC, period)
		s.must(err)
		s.logsIn(scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}.AsSha256Mechanism(), period > 0)
		claims := base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"sub":"ann","exp":%d}`, time.Now().Add(period).Unix()))
		s.logsIn(oauth.Auth{Token: "eyJhbGciOiJub25lIn0." + s.knows(claims) + "."}.AsMechanism(), period > 0)
	}
}

func (s *spy) alterSecrets(client *kgo.Client) {
	key, cert := s.newKey()
	pass := s.newSecret()
	s.must(s.alter(client, 1, "ssl.keystore.key", key, "ssl.keystore.certificate.chain", cert, "plain.sasl.jaas.config", strings.Replace(plainEntry, "pw-of-bob", pass, 1)))
	s.logsIn(plain.Auth{User: "bob", Pass: pass}.AsMechanism(), true)
	s.logsIn(plain.Auth{User: "bob", Pass: "pw-of-bob"}.AsMechanism(), false)
	fmt.Fprintln(s, s.alter(client, 1, "plain.sasl.jaas.config", strings.Replace(plainEntry, "pw-of-bob", `"`+s.newSecret(), 1)))
	for _, k := range config.Keys(config.ScopeBroker) {
		if k.Sensitive() { // most are refused
			fmt.Fprintln(s, s.alter(client, 1, k.Name, s.newSecret()))
		}
	}
}

func (s *spy) look(b *Broker, client *kgo.Client, webToken string) {
	configs, err := (&kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: 4, ResourceName: "1"}}}).RequestWith(s.Context(), client)
	s.must(err)
	s.must(json.NewEncoder(s).Encode(configs))
	for _, path := range []string{"/metrics", "/health"} {
		fmt.Fprintln(s, s.get(b, path, webToken))
	}
}

// panics with the parts that hold secrets, and shows what the runtime would.
func (s *spy) panics(b *Broker) {
	defer func() {
		stacks := make([]byte, 1<<20)
		fmt.Fprintf(s, "%v\n%s", recover(), stacks[:runtime.Stack(stacks, true)])
	}()
	c, ch := b.settings.now(), b.channels.find("L")
	panic(fmt.Sprintf("%+v %#v %+v %+v %+v %+v", c, *c, c.Channel("L"), b.settings.rules(), ch.sasl, ch.tls.Load()))
}
