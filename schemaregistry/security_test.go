package schemaregistry_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
)

// startSecured starts the node with ACLs, an open listener for the test's super user, and a SASL listener on port 9094. The password
// of a user is "pw-" and the name.
func (n *node) startSecured(settings ...string) {
	n.Helper()
	n.users = []string{"SCRAM-SHA-256=[name=carol,password=pw-carol]"}
	n.start(append([]string{
		"listeners=PLAINTEXT://n1:9092,USERS://n1:9094", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,OAUTHBEARER", "gregor.sasl.oauthbearer.allow.unsecured=true",
		`listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_root="pw-root" user_alice="pw-alice";`,
		"listener.name.users.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS;User:root",
	}, settings...)...)
}

func basic(c registrytest.Client, user, password string) registrytest.Client {
	return c.With("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
}

// wantPrincipal checks as whom a client without ACLs is authenticated.
func wantPrincipal(c registrytest.Client, principal string) {
	c.TB.Helper()
	c.WantError("GET /subjects/s/versions", "", 40301, principal+" needs")
}

// allow adds ACLs in the syntax of "gregor acls".
func (n *node) allow(user, operations, resource string) {
	n.Helper()
	n.addACLs(acl.Allow, user, operations, resource)
}

func (n *node) addACLs(permission acl.Permission, user, operations, resource string) {
	n.Helper()
	client, err := admin.Connect(n.Context(), admin.Brokers{Addresses: n.cluster.Addrs(), Dial: n.cluster.Dial})
	n.check(err)
	defer client.Close()
	bindings, err := admin.ParseBindings(user, operations, resource)
	n.check(err)
	for _, b := range bindings {
		b.Permission, b.Host = permission, acl.Wildcard
		n.check(client.AddACL(n.Context(), b))
	}
	time.Sleep(time.Second) // virtual time passes only after the broker has applied the change
}

// A tunnel sends HTTP requests through a Kafka connection.
type tunnel struct {
	client     *kgo.Client
	onBehalfOf string
}

func (t tunnel) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(extension.RegistryRequest{Method: r.Method, Target: r.URL.RequestURI(), Body: body, Principal: t.onBehalfOf})
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.RegistryTag, encoded)
	described, err := req.RequestWith(r.Context(), t.client)
	if err == nil {
		err = kerr.ErrorForCode(described.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	encoded, found := extension.Find(&described.UnknownTags, extension.RegistryTag)
	if !found {
		return nil, errors.New("the cluster has no registry")
	}
	var resp extension.RegistryResponse
	err = json.Unmarshal(encoded, &resp)
	return &http.Response{StatusCode: resp.Status, Body: io.NopCloser(bytes.NewReader(resp.Body))}, err
}

func (n *node) tunnel(options ...kgo.Opt) registrytest.Client {
	c := n.Client
	c.Transport = tunnel{client: n.cluster.Client(options...)}
	return c
}

func (n *node) tunnelAs(user string) registrytest.Client {
	return n.tunnel(kgo.SeedBrokers("n1:9094"), kgo.SASL(plain.Auth{User: user, Pass: "pw-" + user}.AsMechanism()))
}

func TestPasswordsAndTokens(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.startSecured()
		n.WantError("GET /subjects", "", 40101)
		n.WantError("POST /subjects/s/versions", numbered(1), 40101)
		n.wantText(n.Do("GET /", "").Header.Get("WWW-Authenticate"), "Basic")

		for _, user := range []string{"alice", "carol", "carol"} { // a SCRAM password is cached after the first request
			wantPrincipal(basic(n.Client, user, "pw-"+user), "User:"+user)
			basic(n.Client, user, "pw-root").WantError("GET /subjects", "", 40101)
			basic(n.Client, user, "").WantError("GET /subjects", "", 40101)
		}
		basic(n.Client, "nobody", "pw-carol").WantError("GET /subjects", "", 40101)
		n.check(n.withAdmin(func(a *kadm.Client) error {
			altered, err := a.AlterUserSCRAMs(n.Context(), []kadm.DeleteSCRAM{{User: "carol", Mechanism: kadm.ScramSha256}}, nil)
			return errors.Join(err, altered.Error())
		}))
		time.Sleep(time.Second)
		basic(n.Client, "carol", "pw-carol").WantError("GET /subjects", "", 40101)

		encode := base64.RawURLEncoding.EncodeToString
		claims := fmt.Appendf(nil, `{"sub":"dave","iat":%d,"exp":%d}`, time.Now().Unix(), time.Now().Unix()+30)
		dave := n.With("Authorization", "Bearer "+encode([]byte(`{"alg":"none"}`))+"."+encode(claims)+".")
		wantPrincipal(dave, "User:dave")
		n.With("Authorization", "Bearer abc").WantError("GET /subjects", "", 40101)
		time.Sleep(2 * time.Minute)
		dave.WantError("GET /subjects", "", 40101)
	})
}

func TestAnonymousAccess(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.startSecured("gregor.registry.anonymous=true")
		n.WantID("s", numbered(1), 1)
		basic(n.Client, "alice", "wrong").WantError("GET /subjects", "", 40101)

		// A cluster without users ignores the credentials that a client has for another registry.
		n.users = nil
		n.start("gregor.accept.open.access=true")
		basic(n.Client, "alice", "wrong").Want("GET /subjects", "", `["s"]`)
		n.wantText(n.cluster.Captured.String(), "the schema registry has no authentication")
	})
}

func TestTLSAndClientCertificates(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		ca, err := certs.NewCA("ca")
		n.check(err)
		otherCA, err := certs.NewCA("ca")
		n.check(err)
		n.startWithTLS(ca)
		client := func(issuer *certs.CA) registrytest.Client { return n.tlsClient(ca, issuer) }
		wantPrincipal(client(ca), "User:CN=erin")
		wantPrincipal(basic(client(nil), "alice", "pw-alice"), "User:alice")
		client(nil).WantError("GET /subjects", "", 40101)
		if resp, err := client(otherCA).Try("GET /subjects", ""); err == nil {
			n.Errorf("a certificate of another CA: got %d %s", resp.Status, resp.Body)
		}
		if resp, err := basic(n.Client, "root", "pw-root").Try("GET /subjects", ""); err == nil && resp.Status != http.StatusBadRequest {
			n.Errorf("without TLS: got %d %s", resp.Status, resp.Body)
		}
	})
}

func TestACLs(t *testing.T) {
	for name, connect := range map[string]func(n *node, user string) registrytest.Client{
		"HTTP":  func(n *node, user string) registrytest.Client { return basic(n.Client, user, "pw-"+user) },
		"Kafka": (*node).tunnelAs,
	} {
		t.Run(name, func(t *testing.T) {
			withStoppedNode(t, func(n *node) {
				n.startSecured()
				n.checkACLs(connect(n, "root"), connect(n, "alice"))
			})
		})
	}
}

func (n *node) checkACLs(root, alice registrytest.Client) {
	root.WantID("orders-value", numbered(1), 1)
	root.WantID("secret-value", schema(`"string"`), 2)
	root.WantID(":.hidden:secret-value", schema(`"string"`), 1)

	// Each request is forbidden until its permission is added, although alice has all earlier ones.
	for _, c := range []struct {
		operation, resource string
		requests            [][2]string
	}{
		{"describe", "topic:orders", [][2]string{
			{"GET /subjects/orders-value/versions/1"}, {"GET /schemas/ids/1"}, {"POST /subjects/orders-value", numbered(1)},
			{"POST /compatibility/subjects/orders-key/versions", numbered(2)},
		}},
		{"write", "topic:orders", [][2]string{{"POST /subjects/orders-key/versions", numbered(2)}}},
		{"delete", "topic:orders", [][2]string{{"DELETE /subjects/orders-key/versions/1"}, {"DELETE /subjects/orders-key?permanent=true"}}},
		{"alterconfigs", "topic:orders", [][2]string{{"PUT /config/orders-key", `{"alias":"orders-value"}`}, {"PUT /mode/orders-key", `{"mode":"READONLY"}`}}},
		{"alterconfigs", "cluster", [][2]string{{"PUT /config", `{"compatibility":"FULL"}`}, {"PUT /mode/orders-key", `{"mode":"IMPORT"}`}, {"DELETE /mode"}}},
		{"alter", "cluster", [][2]string{{"POST /gregor/accept-loss", "{}"}}},
	} {
		if c.operation == "alter" { // it implies Describe on the cluster
			alice.Want("GET /contexts", "", `["."]`)
			alice.Must("GET /config", "")
			alice.WantError("POST /compatibility/subjects/:.:/versions", numbered(1), 40301)
			for _, path := range []string{"/config/:.hidden:", "/contexts/.hidden/config", "/contexts/.hidden/mode"} {
				alice.WantError("GET "+path, "", 40301, "on the cluster")
			}
		}
		for _, r := range c.requests {
			alice.WantError(r[0], r[1], 40301, "permission")
		}
		n.allow("alice", c.operation, c.resource)
		for _, r := range c.requests {
			alice.Must(r[0], r[1])
		}
	}

	alice.WantError("PUT /config/orders-key", `{"alias":"secret-value"}`, 40301, "Write permission on the topic secret.")
	root.Must("PUT /config/orders-key", `{"alias":"secret-value"}`)
	alice.Want("GET /subjects?deleted=true", "", `["orders-value"]`)
	alice.Want("GET /schemas", "", `[{"subject":"orders-value"}]`)
	for _, path := range []string{"/schemas/ids/2", "/schemas/ids/2/schema", "/schemas/guids/" + guidOf(`"string"`), "/subjects/secret-value/versions/1", "/subjects/orders-key/versions/1"} {
		alice.WantError("GET "+path, "", 40301)
	}
	alice.WantError("POST /subjects/orders-value/versions", numbered(3, refersTo("S", "secret-value", 1)), 40301)

	root.WantID("secret-key", numbered(1), 1)
	alice.Want("GET /schemas/ids/1/subjects", "", `["orders-value"]`)
	if body := alice.Must("GET /schemas/ids/1?subject=secret-key", "").Body; strings.Contains(body, "secret") {
		n.Errorf("the response names a hidden subject: %s", body)
	}

	// References reveal nothing of a denied subject, in either direction.
	root.WantID("secret", schema(`{"type":"fixed","name":"Hidden","size":1}`), 4)
	root.WantID("orders", schema(`["null","Hidden"]`, refersTo("Hidden", "secret", 1)), 5)
	n.addACLs(acl.Deny, "alice", "describe", "topic:secret")
	alice.Must("GET /schemas/ids/5", "")
	alice.WantError("GET /schemas/ids/5?format=resolved", "", 40301)
	root.Must("GET /schemas/ids/5?format=resolved", "")
	root.WantID("other", schema(`["null","F"]`, refersTo("F", "orders-value", 1)), 6)
	root.Want("GET /subjects/orders-value/versions/1/referencedby", "", `[6]`)
	alice.Want("GET /subjects/orders-value/versions/1/referencedby", "", `[]`)

	// A topic's ACLs apply in every context.
	alice.WantID(":.own:orders-value", numbered(1), 1)
	alice.WantError("DELETE /subjects/:.hidden:secret-value", "", 40301, "on the topic secret.")
}

func TestOnlyBrokersNameAnotherPrincipal(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.startSecured()
		onBehalf := func(user, principal string) registrytest.Client {
			c := n.tunnelAs(user)
			c.Transport = tunnel{c.Transport.(tunnel).client, principal}
			return c
		}
		n.wantText(errorOf(onBehalf("alice", "User:root").Try("GET /subjects", "")), kerr.ClusterAuthorizationFailed.Message)
		wantPrincipal(onBehalf("root", "User:alice"), "User:alice")
	})
}
