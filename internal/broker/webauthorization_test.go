package broker

import (
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
	"github.com/gregor-kafka/gregor/internal/web"
)

// The HTTP listener accepts a forced compaction only from a program, and no other change.
func TestCleanOverHTTP(t *testing.T) {
	b := start(t, shortDir(t), "gregor.http.listener=127.0.0.1:0")
	createTopic(t, admin(t, b), "t", "cleanup.policy", "compact")
	dial(t, b).mustProduce("t", keyed(t, 10, "v"))
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	f := func(want int, path string, headers ...string) {
		t.Helper()
		r, err := http.NewRequestWithContext(testContext(t), http.MethodPost, b.HTTPURL()+path, strings.NewReader(`{"partition":"t-0","roll":true}`))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/json")
		for i := 0; i < len(headers); i += 2 {
			r.Header.Set(headers[i], headers[i+1])
		}
		response, err := transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		if response.StatusCode != want {
			t.Errorf("%s %v: got %d %s, want %d", path, headers, response.StatusCode, body, want)
		}
	}
	f(http.StatusForbidden, "/clean", "Origin", "https://site.example")
	f(http.StatusForbidden, "/clean", "Origin", b.HTTPURL()) // as after DNS rebinding
	f(http.StatusForbidden, "/clean", "Sec-Fetch-Site", "cross-site")
	f(http.StatusUnsupportedMediaType, "/clean", "Content-Type", "text/plain")
	f(http.StatusForbidden, "/clean", "X-Forwarded-For", "192.0.2.1") // the Kafka listener is only for this machine
	f(http.StatusMethodNotAllowed, "/decide")
	f(http.StatusOK, "/clean")
	if err := b.entrance(b.settings.Now()).MayAlterTopic(web.Remote{Peer: netip.MustParseAddr("192.0.2.1")}, "t"); err == nil {
		t.Error("a client that cannot reach the Kafka listener may compact")
	}
}

// A forced compaction over HTTP needs a principal that a Kafka listener accepts, and AlterConfigs on the topic.
func TestCleanOverHTTPIsAuthorized(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	for _, d := range []string{dir, other} {
		if _, err := certs.Write(d, []certs.Leaf{{Name: "b", Hosts: []string{"127.0.0.1"}}, {Name: "alice"}, {Name: "bob"}}); err != nil {
			t.Fatal(err)
		}
	}
	common := []string{
		"gregor.http.listener=127.0.0.1:0", "gregor.http.tls=true", "gregor.http.token=hush", "ssl.client.auth=requested",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + dir + "/b.pem", "ssl.truststore.type=PEM", "ssl.truststore.location=" + dir + "/ca.crt",
		"ssl.principal.mapping.rules=RULE:^CN=([^,]*).*$/$1/",
	}
	f := func(b *Broker, keystore, want string) {
		t.Helper()
		text := "gregor.http.token=hush\nssl.truststore.type=PEM\nssl.truststore.location=" + dir + "/ca.crt\n"
		if keystore != "" {
			text += "ssl.keystore.type=PEM\nssl.keystore.location=" + keystore
		}
		file := filepath.Join(dir, "client.properties")
		written := os.WriteFile(file, []byte(text), 0o600)
		access, err := web.ClientAccess(b.HTTPURL(), file, os.ReadFile)
		if err != nil || written != nil {
			t.Fatal(err, written)
		}
		c := web.NewHTTPClient(b.HTTPURL(), access)
		defer c.Close()
		if _, err := c.Clean(testContext(t), partitionOf("t"), false, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keystore, err, want)
		}
	}
	const allowed = "no such log" // the cleaner reports that the topic does not exist

	b := start(t, shortDir(t), append(common, "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0",
		"authorizer.class.name="+config.StandardAuthorizer, "super.users=User:b", "allow.everyone.if.no.acl.found=true")...)
	if _, err := admin(t, b).CreateACLs(testContext(t), kadm.NewACLs().Allow("User:alice").AllowHosts().Topics("t").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAlterConfigs)); err != nil {
		t.Fatal(err)
	}
	f(b, dir+"/alice.pem", allowed)
	f(b, dir+"/bob.pem", "User:bob needs the AlterConfigs permission")
	f(b, "", "User:ANONYMOUS needs the AlterConfigs permission")

	// Without an authorizer, neither the token nor a certificate that only the HTTP listener trusts is enough.
	b = start(t, shortDir(t), append(common, "listeners=SSL://127.0.0.1:0", "inter.broker.listener.name=SSL", "listener.name.ssl.ssl.client.auth=required",
		"listener.name.gregor_http.ssl.truststore.location="+other+"/ca.crt")...)
	f(b, "", "would not accept the caller")
	f(b, other+"/alice.pem", "would not accept the caller")
}

// Without a token, a client certificate opens the routes of a secured node as far as the user's ACLs go.
func TestCertificateReadsWhatItsACLsAllow(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SSL", withAuthorizer, "super.users=User:CN=admin;User:CN=node", "ssl.client.auth=required",
			"gregor.http.listener=n1:80", "gregor.http.tls=true", "listener.name.gregor_http.ssl.client.auth=requested")
		operator := kadm.NewClient(f.client(f.clientTLS("admin")))
		_, err := operator.CreateTopics(f.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "orders", "salaries")
		f.Must(err)
		_, err = operator.CreateACLs(f.Context(), kadm.NewACLs().Allow("User:CN=alice").AllowHosts().Topics("orders").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAlterConfigs))
		f.Must(err)
		time.Sleep(time.Second) // virtual time passes only after the broker has applied the change

		check := func(user, request, body string, wantStatus int, wantText string) {
			f.Helper()
			c := registrytest.New(f.T, "https://n1:80", f.Dial).With("Content-Type", "application/json")
			c.Transport.(*http.Transport).TLSClientConfig = f.clientTLS(user)
			if got := c.Do(request, body); got.Status != wantStatus || !strings.Contains(got.Body, wantText) {
				f.Errorf("%s as %q: got %d %.300s, want %d with %q", request, user, got.Status, got.Body, wantStatus, wantText)
			}
		}
		check("admin", "GET /metrics", "", 200, "salaries")
		check("alice", "GET /metrics", "", 403, "not a super user")
		check("alice", "GET /tier?topic=orders", "", 403, "not a super user")
		check("alice", "GET /explain/orders", "", 200, "orders")
		check("alice", "GET /explain/salaries", "", 403, "DescribeConfigs")
		check("alice", "GET /explain/missing", "", 403, "DescribeConfigs")
		check("alice", "POST /clean", `{"partition":"orders-0"}`, 409, "")
		check("alice", "POST /clean", `{"partition":"salaries-0"}`, 403, "AlterConfigs")
		check("", "GET /explain/orders", "", 401, "gregor.http.token")
		check("", "GET /health", "", 200, "running")
	})
}
