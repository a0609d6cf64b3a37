package console

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// All requests have the Host header of a proxy that has rewritten it.
func TestPlainHTTPThroughAProxyIsRejected(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		const remote, plain, unknown = "192.0.2.7", "a proxy says that this connection is not encrypted", "make it send X-Forwarded-Proto"
		var change func(*http.Request)
		check := func(want string, headers ...string) {
			f.Helper()
			r := setHeaders(f.request(http.MethodGet, "users", nil), headers...)
			if change != nil {
				change(r)
			}
			got := f.do(r)
			if want == "" {
				got.hasStatus(http.StatusOK)
			} else {
				got.hasStatus(http.StatusForbidden).shows(want)
			}
		}
		check(plain, "X-Forwarded-For", remote, "X-Forwarded-Proto", "http")
		check(plain, "X-Forwarded-For", remote, "X-Forwarded-Proto", "http, https")
		check(plain, "X-Forwarded-For", remote, "X-Forwarded-Proto", "http", "X-Forwarded-Host", "localhost")
		check(plain, "X-Forwarded-Proto", "http")
		check(plain, "Forwarded", "for="+remote+";proto=http")
		check(plain, "Forwarded", "for="+remote+";proto=http, for=127.0.0.1;proto=https")
		check(plain, "Forwarded", "proto=http", "X-Forwarded-Proto", "https")
		check(plain, "X-Forwarded-Ssl", "off")
		for _, name := range []string{"X-Forwarded-For", "X-Real-IP", "True-Client-IP", "Via", "X-Forwarded-Host", "X-Forwarded-Server"} {
			check(unknown, name, remote)
		}
		check(unknown, "X-Forwarded-For", "127.0.0.1, "+remote)
		check(unknown, "Forwarded", "for=_hidden")
		check(unknown, "Forwarded", "for=127.0.0.1;host=kafka.example.org")

		check("", "X-Forwarded-For", remote, "X-Forwarded-Proto", "HTTPS, http")
		check("", "Forwarded", `For="[2001:db8::7]:4711"; Proto=https`)
		check("", "X-Real-IP", remote, "X-Forwarded-Ssl", "on")
		check("", "X-Forwarded-For", "127.0.0.1", "X-Forwarded-Proto", "http")
		check("", "Forwarded", `for="[::1]:4711";host="localhost:8000";proto=http`)

		change = func(r *http.Request) { r.ProtoMinor = 0 } // nginx with only proxy_pass
		check(unknown)
		check("", "X-Forwarded-Proto", "https")
		change = func(r *http.Request) { r.TLS = new(tls.ConnectionState) }
		check(plain, "X-Forwarded-For", remote, "X-Forwarded-Proto", "http")
		check("", "X-Forwarded-For", remote)

		f.cookie = nil
		f.withHeaders("X-Forwarded-For", remote, "X-Forwarded-Proto", "http")
		if r := f.get(f.link()).hasStatus(http.StatusForbidden); r.header.Get("Set-Cookie") != "" {
			f.Error("the browser is signed in")
		}
	})
}

// A session on a PLAINTEXT listener may use plain HTTP, with which browsers send Origin but not Sec-Fetch-Site.
func TestFormsThroughAProxyThatRewritesHost(t *testing.T) {
	withBrokerConsole(t, 1, "PLAINTEXT", "gregor.console.allowed.hosts=kafka.example.org", func(f *brokerFixture) {
		post := func(origin string, headers ...string) response {
			return f.do(setHeaders(f.request(http.MethodPost, "sign-out", url.Values{}), append(headers, "Origin", origin)...))
		}
		const origin = "http://kafka.example.org:8000"
		post(origin).hasStatus(http.StatusForbidden).shows(origin, `Host header is "localhost"`, "If a proxy has rewritten that header")
		post(origin, "X-Forwarded-Host", "kafka.example.org:8000").redirectsTo("sign-in")
		post(origin, "Forwarded", `host="kafka.example.org:8000"`).redirectsTo("sign-in")
		post(origin, "X-Forwarded-Host", "kafka.example.org").hasStatus(http.StatusForbidden).shows("host and port")
		post(origin, "X-Forwarded-Host", "kafka.example.org:8000", "Sec-Fetch-Site", "same-site").hasStatus(http.StatusForbidden).shows("another site")
		post("http://example.org", "X-Forwarded-Host", "example.org").hasStatus(http.StatusForbidden).shows("gregor.console.allowed.hosts")
	})
}

func unsignedToken(user string) string {
	encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	return encode(`{"alg":"none"}`) + "." + encode(fmt.Sprintf(`{"sub":%q,"iat":%d,"exp":%d}`, user, time.Now().Unix(), time.Now().Unix()+300)) + "."
}

func (f *fixture) setPassword(user, password string) {
	f.Helper()
	_, err := f.admin.SetPassword(f.Context(), user, security.Hide(password), []scram.Mechanism{scram.SHA256}, 4096)
	f.must(err)
	time.Sleep(time.Second)
}

// Listener L is advertised at addresses that do not work from the brokers' machines.
func TestConsoleWithPublishedPorts(t *testing.T) {
	for _, c := range []struct{ protocol, mechanism, advertised string }{
		{"SASL_PLAINTEXT", "SCRAM-SHA-256", "localhost:2909{id}"},
		{"SASL_PLAINTEXT", "OAUTHBEARER", "outside:2909{id}"},
		{"SASL_SSL", "PLAIN", "n{id}:2909{id}"},
		{"SSL", "", "n{id}:2909{id}"},
	} {
		t.Run(c.protocol+"-"+c.mechanism, func(t *testing.T) {
			settings := "advertised.listeners=B://n{id}:9092,L://" + c.advertised + " listener.name.l.ssl.truststore.location=other-ca"
			if c.mechanism != "" {
				settings += " gregor.sasl.oauthbearer.allow.unsecured=true listener.name.l.sasl.enabled.mechanisms=" + c.mechanism
			}
			withBrokerConsole(t, 2, c.protocol, settings, func(f *brokerFixture) {
				f.nodes.Network.BlockPort("n1", "n2", 29092, memnet.Drop)
				for _, name := range []string{"mine", "theirs"} {
					f.addTopic(name, 2, nil)
					f.produce(&kgo.Record{Topic: name, Value: []byte("first")}, &kgo.Record{Topic: name, Partition: 1, Value: []byte("second")})
				}
				f.addACL(topicACL(acl.Allow, "*", "*", "mine"))
				switch c.mechanism {
				case "":
					f.cookie = f.get(f.link()).cookie()
				case "OAUTHBEARER":
					f.trySignIn("", unsignedToken("alice"), "kind", byBearerToken).redirectsTo("./")
				default:
					f.setPassword("alice", "pw-alice")
					f.signIn("alice")
				}
				f.page("./").shows("2 of 2 online").hides("does not respond")
				f.page("messages?topic=mine").shows("Complete", "first", "second")
				for _, partition := range []string{"0", "1"} {
					f.get("messages?topic=theirs&partition=" + partition).hasStatus(http.StatusForbidden)
				}
			})
		})
	}
}

func TestConsoleNamesAnUnreachableListener(t *testing.T) {
	withBrokerConsole(t, 2, "SASL_PLAINTEXT", "advertised.listeners=B://n{id}:9092,L://localhost:2909{id}", func(f *brokerFixture) {
		f.nodes.Network.BlockPort("n1", "n2", 9094, memnet.Reject)
		f.signIn("admin")
		f.page("./").shows("cannot reach listener L of broker 2, at its advertised address localhost:29092")
	})
}

// A slowBrowser takes two seconds for each write of a download.
type slowBrowser struct{ *httptest.ResponseRecorder }

func (w slowBrowser) Write(data []byte) (int, error) {
	if len(data) >= downloadChunk {
		time.Sleep(2 * time.Second)
	}
	return w.ResponseRecorder.Write(data)
}

func TestDeletedUserLosesOpenResponses(t *testing.T) {
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", "listener.name.l.sasl.enabled.mechanisms=SCRAM-SHA-256", func(f *brokerFixture) {
		f.addTopic("orders", 1, nil)
		f.addACL(topicACL(acl.Allow, "alice", "*", "orders"))
		var records []*kgo.Record
		for range 12 {
			records = append(records, &kgo.Record{Topic: "orders", Value: []byte(strings.Repeat("x ", downloadChunk/2))})
		}
		f.produce(records...)
		for _, target := range []string{"tail?topic=orders&format=events", "topics?format=events", "download?topic=orders"} {
			f.setPassword("alice", "pw-alice")
			f.signIn("alice")
			time.AfterFunc(time.Second, func() { f.admin.RemoveUser(f.Context(), "alice", []scram.Mechanism{scram.SHA256}) })
			start, w := time.Now(), slowBrowser{httptest.NewRecorder()}
			func() {
				defer func() {
					if aborted := recover(); aborted != nil && aborted != http.ErrAbortHandler {
						panic(aborted)
					}
				}()
				f.console.ServeHTTP(w, f.via(f.request(http.MethodGet, target, nil)))
			}()
			body := w.Body.String()
			if took := time.Since(start); took > 3*time.Second || !strings.Contains(body, "the credential was removed") || strings.Contains(body, `"retry"`) {
				f.Errorf("%s ended after %v with %q", target, took, body[max(len(body)-200, 0):])
			}
			f.wantSession(false)
		}
	})
}

// A client keeps its connections after its password has changed, but cannot open the ones on which it asks for the quorum.
func TestChangedPasswordIsNoLostQuorum(t *testing.T) {
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", "listener.name.l.sasl.enabled.mechanisms=SCRAM-SHA-256", func(f *brokerFixture) {
		f.setPassword("admin", "old")
		f.trySignIn("admin", "old").redirectsTo("./")
		f.page("").shows("1 of 1 online")
		f.setPassword("admin", "new")
		time.Sleep(10 * time.Second)
		f.get("").hides("gregor cluster recover", "no active controller").shows("reject this client's credentials")
		f.get("reassignments").hides("no active controller", "No replicas are moving").shows("rejects this client's credentials")
	})
}

func TestChangedPasswordIsNoOutage(t *testing.T) {
	withBrokerConsole(t, 2, "SASL_PLAINTEXT", "listener.name.l.sasl.enabled.mechanisms=SCRAM-SHA-256", func(f *brokerFixture) {
		f.addTopic("orders", 2, nil)
		f.setPassword("admin", "old")
		connect := func() *admin.Client {
			c, err := admin.Connect(f.Context(), admin.Brokers{
				Addresses: []string{"n1:9094"}, Dial: f.brokers.Dial,
				Credentials: &admin.Credentials{Mechanism: "SCRAM-SHA-256", User: "admin", Secret: security.Hide("old")},
			})
			f.must(err)
			f.Cleanup(c.Close)
			return c
		}
		toAll, toFirst := connect(), connect()
		_, err := toAll.CanStop(f.Context(), 2)
		f.must(err)
		f.setPassword("admin", "new")
		for _, c := range []*admin.Client{toAll, toFirst} {
			if check, err := c.CanStop(f.Context(), 2); !admin.Unauthenticated(err) {
				f.Errorf("got %+v and %v, want the rejection", check, err)
			}
			cluster, err := c.DescribeCluster(f.Context())
			if admin.Unauthenticated(err) {
				continue
			}
			f.must(err)
			blamesCluster := func(p admin.Problem) bool { return p.Kind != admin.Unauthorized }
			if len(cluster.Problems) == 0 || slices.ContainsFunc(cluster.Problems, blamesCluster) {
				f.Errorf("got %+v, want only the rejection", cluster.Problems)
			}
		}
	})
}
