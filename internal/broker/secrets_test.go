package broker

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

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
	_, err := peer.Login(s.Context(), s.dial(s.tlsOf("")).c, "", m)
	if fmt.Fprintln(s, err); works != (err == nil) {
		s.Errorf("%s: got %v", m.Name(), err)
	}
}

// found returns the secrets that are in a text, as they are or as Go prints bytes.
func (s *spy) found(text string) (list []string) {
	for _, secret := range s.secrets {
		forms := []string{secret, base64.RawStdEncoding.EncodeToString([]byte(secret)), fmt.Sprintf("%x", secret), strings.Trim(fmt.Sprint([]byte(secret)), "[]")}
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
		s.panics(b)
		stop(f, b)
		var open strings.Builder
		for _, o := range []dump.Options{{PrintDataLog: true}, {JSON: true}} {
			o.FS = f.disks[1]
			f.must(dump.Files(f.Context(), f, []string{"/data1"}, o))
			o.Secrets = true
			f.must(dump.Files(f.Context(), &open, []string{"/data1"}, o))
		}
		if shown := s.found(f.logged()); len(shown) > 0 || len(s.secrets) < 30 || len(s.found(open.String())) < 10 {
			t.Errorf("of %d secrets %q are shown, and %d with --secrets", len(s.secrets), shown, len(s.found(open.String())))
		}
	})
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
		nc, err := s.clients.Dial(s.Context(), "tcp", b.HTTPAddr())
		s.must(err)
		fmt.Fprintf(nc, "GET %s HTTP/1.0\r\nAuthorization: Bearer %s\r\n\r\n", path, webToken)
		io.Copy(s, nc)
		nc.Close()
	}
	s.want(`"listener.name.l.ssl.keystore.key"`, s.logged())
	s.want(`failed_authentication_total{listener="L"} 7`, s.logged())
	s.want(`gregor_certificate_expiry_seconds{listener="L"} 3`, s.logged())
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
