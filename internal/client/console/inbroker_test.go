package console

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/registry"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/web"
)

// A brokerFixture is the console of node 1 of an in-memory cluster with an authorizer. It has no session. Each node has
// the listener L for browsers' users, and the listener B for brokers and for the fixture's admin client.
type brokerFixture struct {
	*fixture
	nodes   *cluster.Cluster
	node    web.ConsoleNode
	browser string // its IP address
}

// withBrokerConsole runs a test. protocol is that of listener L. The users admin, alice, bob and reader have the password pw-NAME.
func withBrokerConsole(t *testing.T, nodes int, protocol, settings string, test func(*brokerFixture)) {
	t.Helper()
	f, files := &brokerFixture{fixture: new(fixture), browser: "192.0.2.1"}, map[string][]byte{}
	launch := func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
		c, _, err := config.Parse(nil, "", env.Settings)
		if err != nil {
			return nil, err
		}
		var process broker.Process
		if c.String(config.RegistryListenerKey) != "" {
			process.Registry = registry.New
		}
		if env.ID == 1 {
			process.Console = func(node web.ConsoleNode) (web.Console, error) {
				made, err := InBroker(node)
				f.node = node
				f.console, _ = made.(*Console)
				return made, err
			}
		}
		read := func(path string) ([]byte, error) {
			if files[path] == nil {
				return nil, fs.ErrNotExist
			}
			return files[path], nil
		}
		return broker.Start(ctx, broker.Options{Config: c, Logger: env.Logger, Process: process, Env: broker.Env{FS: env.FS, Network: env.Network, ReadFile: read}})
	}
	cluster.Run(t, launch, func(c *cluster.Cluster) {
		f.T, f.nodes, c.LogLevel = c.TB.(*testing.T), c, slog.LevelInfo
		for _, name := range []string{"", "other-"} {
			ca, err := certs.NewCA(name + "ca")
			f.must(err)
			cert, key, err := ca.Issue(certs.Leaf{Name: "node", Hosts: []string{"n1", "n2"}})
			f.must(err)
			files[name+"ca"], files[name+"node"] = ca.CertPEM(), append(key, cert...)
		}
		const users = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="pw-admin" ` +
			`user_admin="pw-admin" user_alice="pw-alice" user_bob="pw-bob" user_reader="pw-reader" user_auditor="pw-auditor" user_denied="pw-denied";`
		all := slices.Concat(strings.Fields(`listeners=L://n{id}:9094,B://n{id}:9092 inter.broker.listener.name=B gregor.http.listener=n{id}:80
			authorizer.class.name=`+config.StandardAuthorizer+` super.users=User:admin;User:CN=node delegation.token.secret.key=key
			ssl.keystore.type=PEM ssl.keystore.location=node ssl.truststore.type=PEM ssl.truststore.location=ca
			sasl.enabled.mechanisms=PLAIN sasl.mechanism.inter.broker.protocol=PLAIN sasl.mechanism.controller.protocol=PLAIN
			offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1 group.initial.rebalance.delay.ms=0
			listener.security.protocol.map=B:SASL_PLAINTEXT,C:SASL_PLAINTEXT,L:`+protocol), strings.Fields(settings),
			[]string{
				"listener.name.l.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
				"listener.name.l.plain.sasl.jaas.config=" + users, "listener.name.b.plain.sasl.jaas.config=" + users, "listener.name.c.plain.sasl.jaas.config=" + users,
			})
		if nodes == 1 {
			c.Configure(all, 1)
		} else {
			all = append(all, "node.id={id}", "controller.quorum.voters=1@n1:9093", "controller.listener.names=C")
			c.Configure(append(slices.Clone(all), "process.roles=broker,controller", "listeners=L://n1:9094,B://n1:9092,C://n1:9093"), 1)
			c.Configure(append(all, "process.roles=broker"), 2)
		}
		c.Start(c.IDs()...)
		f.brokers = admin.Brokers{Addresses: c.Addrs(), Dial: c.Dial, Credentials: &admin.Credentials{Mechanism: "PLAIN", User: "admin", Secret: security.Hide("pw-admin")}}
		f.admin = admin.NewClient(f.client())
		reached, err := c.Node(1).Host.LookupNetIP(f.Context(), "ip", "n1")
		f.must(err)
		f.via = func(r *http.Request) *http.Request {
			r.RemoteAddr = net.JoinHostPort(f.browser, "50000")
			return r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, net.TCPAddrFromAddrPort(netip.AddrPortFrom(reached[0], 80))))
		}
		test(f)
	})
}

// trySignIn posts the sign-in form, and keeps the cookie. more has pairs of name and value.
func (f *brokerFixture) trySignIn(user, password string, more ...string) response {
	f.Helper()
	form := url.Values{"kind": {byPassword}, "user": {user}, "password": {password}}
	for i := 0; i < len(more); i += 2 {
		form.Set(more[i], more[i+1])
	}
	f.cookie = nil
	r := f.post("sign-in", form)
	if r.header.Get("Set-Cookie") != "" {
		f.cookie = r.cookie()
	}
	return r
}

func (f *brokerFixture) signIn(user string) *http.Cookie {
	f.Helper()
	f.trySignIn(user, "pw-"+user).redirectsTo("./")
	return f.cookie
}

func (f *brokerFixture) addTopic(name string, partitions int32, configs map[string]string) {
	f.Helper()
	_, err := f.admin.CreateTopics(f.Context(), admin.CreateOptions{Partitions: partitions, ReplicationFactor: 1, Configs: configs}, name)
	f.must(err)
	time.Sleep(time.Second)
}

// topicACL returns an ACL for all operations on a topic.
func topicACL(permission acl.Permission, user, host, topic string) acl.Binding {
	return acl.Binding{Type: acl.Topic, Kind: acl.Literal, Name: topic, Principal: security.User(user), Host: host, Operation: acl.All, Permission: permission}
}

func (f *brokerFixture) addACL(b acl.Binding) {
	f.Helper()
	f.must(f.admin.AddACL(f.Context(), b))
	time.Sleep(time.Second)
}

// overNetwork sends a request to the HTTP listener of node 1.
func (f *brokerFixture) overNetwork(method, path string, headers ...string) response {
	f.Helper()
	r, err := http.NewRequestWithContext(f.Context(), method, "http://n1"+path, nil)
	f.must(err)
	got, err := (&http.Transport{DialContext: f.nodes.Dial, DisableKeepAlives: true}).RoundTrip(setHeaders(r, headers...))
	f.must(err)
	defer got.Body.Close()
	body, err := io.ReadAll(got.Body)
	f.must(err)
	return response{f.fixture, path, got.StatusCode, got.Header, string(body)}
}

func TestSignInWithKafkaCredentials(t *testing.T) {
	withBrokerConsole(t, 1, "SASL_SSL", "listener.name.l.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512 listener.name.l.ssl.truststore.location=other-ca", func(f *brokerFixture) {
		f.addTopic("mine", 1, nil)
		f.addTopic("theirs", 1, nil)
		f.addACL(topicACL(acl.Allow, "alice", "*", "mine"))
		_, err := f.admin.SetPassword(f.Context(), "alice", security.Hide("scrambled"), []scram.Mechanism{scram.SHA512}, 4096)
		f.must(err)
		token, err := f.admin.CreateToken(f.Context(), admin.TokenOptions{Owner: "alice", Renewers: []string{"admin"}})
		f.must(err)
		isAlice := func(r response) {
			f.Helper()
			r.hasStatus(http.StatusSeeOther)
			if page := f.page("topics").shows("mine").hides("theirs"); !strings.Contains(page.body, "<strong>alice</strong>") {
				f.Error("the page does not name the user")
			}
		}
		f.page("sign-in").shows("User name", "SCRAM-SHA-512", "a delegation token").hides("OAuth", "a link")
		f.trySignIn("alice", "pw-bob").hasStatus(http.StatusUnauthorized).shows("rejected these credentials")
		f.trySignIn("alice", "").hasStatus(http.StatusBadRequest)
		f.trySignIn("alice\x00alice", "pw-alice").hasStatus(http.StatusBadRequest)
		f.trySignIn("alice", "pw-alice", "method", "SCRAM-SHA-256").hasStatus(http.StatusForbidden)
		f.post("sign-in?user=alice&password=pw-alice", nil).hasStatus(http.StatusBadRequest)
		f.get(f.link()).hasStatus(http.StatusForbidden).shows("require authentication")
		f.wantSession(false)

		isAlice(f.trySignIn("alice", "pw-alice", "next", "topics").redirectsTo("topics"))
		isAlice(f.trySignIn(token.ID, token.HMAC, "kind", byDelegationToken))
		byToken := f.cookie
		f.trySignIn("alice", "scrambled", "method", "PLAIN").hasStatus(http.StatusUnauthorized)
		isAlice(f.trySignIn("alice", "scrambled"))
		isAlice(f.trySignIn("alice", "scrambled", "method", "SCRAM-SHA-512"))

		// A session ends as soon as its credential is removed, and only then.
		byScram := f.cookie
		_, err = f.admin.ExpireToken(f.Context(), token.ID, -1)
		f.must(err)
		f.cookie = byToken
		f.wantSession(false)
		f.cookie = byScram
		time.Sleep(2 * checkInterval)
		f.wantSession(true)
		_, err = f.admin.RemoveUser(f.Context(), "alice", []scram.Mechanism{scram.SHA512})
		f.must(err)
		_, err = f.admin.SetPassword(f.Context(), "alice", security.Hide("scrambled"), []scram.Mechanism{scram.SHA512}, 4096)
		f.must(err)
		f.wantSession(false)

		for _, secret := range []string{"pw-alice", "pw-bob", "scrambled", token.HMAC} {
			if strings.Contains(f.nodes.Captured.String(), secret) {
				f.Errorf("the log contains %q", secret)
			}
		}
	})
}

func TestSignInWithBearerToken(t *testing.T) {
	const settings = "listeners=L://localhost:9094,B://n1:9092 advertised.listeners=L://n1:9094,B://n1:9092 listener.name.l.sasl.enabled.mechanisms=OAUTHBEARER"
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", settings, func(f *brokerFixture) {
		f.addTopic("mine", 1, nil)
		f.addTopic("theirs", 1, nil)
		f.addACL(topicACL(acl.Allow, "carol", "*", "mine"))
		token := unsignedToken("carol")
		f.page("sign-in").shows("Access token").hides("User name")
		f.trySignIn("admin", "nonsense", "kind", byBearerToken).hasStatus(http.StatusUnauthorized)
		f.trySignIn("admin", token, "kind", byBearerToken).redirectsTo("./")
		if page := f.page("topics").shows("mine").hides("theirs"); !strings.Contains(page.body, "<strong>carol</strong>") {
			f.Error("the page does not name the token's subject")
		}
		time.Sleep(10 * time.Minute)
		f.wantSession(false)
	})
}

// The broker's certificate belongs to a super user, and the console presents it neither to this nor to another broker.
func TestLinkSessionIsAnonymous(t *testing.T) {
	withBrokerConsole(t, 2, "SSL", "listener.name.l.ssl.client.auth=requested", func(f *brokerFixture) {
		f.addTopic("public", 2, nil)
		f.addTopic("private", 2, nil)
		f.addACL(topicACL(acl.Allow, "ANONYMOUS", "*", "public"))
		f.page("sign-in").shows("gregor console --link").hides("Password")
		f.cookie = f.get(f.link()).redirectsTo("./").cookie()
		f.page("topics").shows("public").hides("private")
		listeners, err := f.node.Listeners(web.Browser{Local: true})
		f.must(err)
		for _, address := range []string{"n1:9094", "n2:9094"} {
			client, err := admin.Connect(f.Context(), admin.Brokers{Addresses: []string{address}, Dial: listeners[0].Dial})
			f.must(err)
			if names, err := client.ListTopics(f.Context(), false); err != nil || !slices.Equal(names, []string{"public"}) {
				f.Errorf("%s: got %v, %v", address, names, err)
			}
			client.Close()
		}
		f.nodes.Network.SetName("n3", f.nodes.Node(2).Host)
		if _, err := listeners[0].Dial(f.Context(), "tcp", "n3:9094"); err == nil || !strings.Contains(err.Error(), "certificate") {
			f.Errorf("a broker with a certificate for another name: got %v", err)
		}
	})
}

// Listener B would accept the password, but is reserved for brokers.
func TestSignInExplainsMutualTLS(t *testing.T) {
	withBrokerConsole(t, 1, "SASL_SSL", "listener.name.l.ssl.client.auth=required", func(f *brokerFixture) {
		f.page("sign-in").shows("requires a client certificate", "gregor console -b").hides("Password")
		f.trySignIn("admin", "pw-admin").hasStatus(http.StatusForbidden)
		f.get(f.link()).hasStatus(http.StatusForbidden)
		f.wantSession(false)
	})
}

func TestConsoleGainsNothingFromTheBrokersAddress(t *testing.T) {
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", "max.connections.per.ip.overrides=192.0.2.66:0", func(f *brokerFixture) {
		check := func(b acl.Binding, allowed bool) {
			f.Helper()
			f.signIn("alice")
			f.addACL(b)
			r := f.get("topics")
			if allowed {
				r.hasStatus(http.StatusOK)
			} else {
				r.hasStatus(http.StatusForbidden).shows("an ACL names a host")
				f.trySignIn("alice", "pw-alice").hasStatus(http.StatusForbidden)
				f.trySignIn("alice", "wrong").hasStatus(http.StatusUnauthorized).hides("names a host")
			}
			f.signIn("admin")
			f.must(f.admin.RemoveACL(f.Context(), b))
			time.Sleep(time.Minute)
		}
		address, _ := f.nodes.Node(1).Host.LookupNetIP(f.Context(), "ip", "n1")
		check(topicACL(acl.Allow, "alice", address[0].String(), "t"), false)
		check(topicACL(acl.Allow, "*", address[0].String(), "t"), false)
		check(topicACL(acl.Deny, "alice", f.browser, "t"), false)
		check(topicACL(acl.Allow, "alice", f.browser, "t"), true)
		check(topicACL(acl.Deny, "alice", "192.0.2.2", "t"), true)
		check(topicACL(acl.Allow, "bob", address[0].String(), "t"), true)

		// An open stream ends too.
		f.signIn("alice")
		start := time.Now()
		time.AfterFunc(time.Second, func() { f.admin.AddACL(f.Context(), topicACL(acl.Deny, "alice", f.browser, "t")) })
		f.events("topics", time.Hour)
		if time.Since(start) > checkInterval {
			f.Errorf("the stream ended after %v", time.Since(start))
		}

		// Behind a proxy, the browser may have any address.
		f.browser = "192.0.2.2"
		f.signIn("alice")
		f.do(setHeaders(f.request(http.MethodGet, "topics", nil), "X-Forwarded-For", "192.0.2.2")).hasStatus(http.StatusForbidden)
		f.browser = "192.0.2.66"
		f.get("topics").hasStatus(http.StatusForbidden).shows("max.connections.per.ip")
	})
}

func TestFailedSignInsAreLimited(t *testing.T) {
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", "connection.failed.authentication.delay.ms=0", func(f *brokerFixture) {
		for range web.AttemptBurst + 1 {
			f.signIn("alice")
		}
		for range web.AttemptBurst {
			f.trySignIn("alice", "wrong").hasStatus(http.StatusUnauthorized)
		}
		f.trySignIn("alice", "pw-alice").hasStatus(http.StatusTooManyRequests)
		time.Sleep(web.AttemptInterval)
		f.signIn("alice")

		f.browser, f.cookie = "2001:db8::1", nil
		forwarded := func(i int) response {
			return f.do(setHeaders(f.request(http.MethodPost, "sign-in?format=json", url.Values{}),
				"X-Forwarded-For", fmt.Sprint("198.51.100.", i), "X-Forwarded-Proto", "https"))
		}
		for i := range web.AttemptBurst * web.PeerFactor {
			forwarded(i).hasStatus(http.StatusBadRequest)
		}
		f.browser = "2001:db8::2"
		forwarded(200).hasStatus(http.StatusTooManyRequests)
	})
}

func TestConsoleOnTheHTTPListener(t *testing.T) {
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", "gregor.http.token=hush gregor.console.allowed.hosts=kafka.example.org", func(f *brokerFixture) {
		const get, post = http.MethodGet, http.MethodPost
		if r := f.overNetwork(get, "/console").hasStatus(http.StatusFound); r.header.Get("Location") != "console/" {
			f.Errorf("got %v", r.header)
		}
		f.overNetwork(get, "/console/").redirectsTo("sign-in")
		f.overNetwork(get, "/console/sign-in").shows("not encrypted", "gregor.http.tls=true").hides("Password")
		f.overNetwork(get, "/console/sign-in", "Host", "kafka.example.org", "X-Forwarded-Proto", "https").shows("Password")
		f.overNetwork(get, "/console/sign-in", "Host", "example.org").hasStatus(http.StatusForbidden).shows("gregor.console.allowed.hosts")

		// The bearer token and the cookie each grant nothing in the other's place.
		f.overNetwork(get, "/console/topics?format=json", "Authorization", "Bearer hush").hasStatus(http.StatusUnauthorized)
		f.overNetwork(post, "/console-link", "Authorization", "Bearer hush").hasStatus(http.StatusMethodNotAllowed)
		f.overNetwork(get, "/console-link", "Authorization", "Bearer hush").hasStatus(http.StatusMethodNotAllowed)
		cookie := f.signIn("admin")
		session := []string{"Host", "localhost", "Cookie", cookie.Name + "=" + cookie.Value}
		f.overNetwork(get, "/console/topics", session...).hasStatus(http.StatusOK)
		f.overNetwork(get, "/metrics", session...).hasStatus(http.StatusUnauthorized)
		f.overNetwork(get, "/console/../metrics", session...).hasStatus(http.StatusNotFound)
	})
}

func TestUnopenedConsoleDoesNothing(t *testing.T) {
	withBrokerConsole(t, 1, "PLAINTEXT", "gregor.http.token=hush", func(f *brokerFixture) {
		f.link() // as for the banner
		f.overNetwork(http.MethodGet, "/metrics", "Authorization", "Bearer hush").hasStatus(http.StatusOK)
		running := func() (n int) { // goroutines in this package, except those of tests
			synctest.Wait()
			stacks := make([]byte, 4<<20)
			for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
				if strings.Contains(stack, "gregor/internal/client/console.") && !strings.Contains(stack, "_test.go") {
					n++
				}
			}
			return n
		}
		if running() != 0 || f.console.renderer.mu.pages != nil {
			f.Errorf("%d goroutines, %d templates", running(), len(f.console.renderer.mu.pages))
		}
		f.cookie = f.get(f.link()).cookie()
		if running() == 0 {
			f.Error("the test does not see the goroutine of a session")
		}
		f.post("sign-out", nil)
		time.Sleep(time.Second)
		if running() != 0 {
			f.Errorf("%d goroutines after sign-out", running())
		}
	})
}
