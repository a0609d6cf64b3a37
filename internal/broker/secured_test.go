package broker

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/registry"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

// A securedCluster is an in-memory cluster whose nodes have certificates and SASL users. Each node has the listener L on port 9092.
type securedCluster struct {
	*cluster.Cluster
	T     *testing.T
	ca    *certs.CA
	roots *x509.CertPool // the CAs that clients trust
	files sync.Map       // contents of the files that the configuration can name, by path

	// probing makes the nodes' randomness repeatable and tolerates configuration warnings, for TestDynamicKeys.
	probing bool

	withRegistry bool              // the nodes include the schema registry
	tierStore    objectstore.Store // if not nil, replaces the store of tiered storage
}

const plainEntry = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="pw-of-admin" user_admin="pw-of-admin" user_bob="pw-of-bob";`

// runSecured calls test with a cluster that has a CA and no nodes yet. Logs are captured at every level.
func runSecured(t *testing.T, test func(*securedCluster)) {
	f := &securedCluster{roots: x509.NewCertPool()}
	cluster.Run(t, f.launch, func(c *cluster.Cluster) {
		f.Cluster, f.T, c.LogLevel = c, c.TB.(*testing.T), slog.LevelDebug-4
		f.newCA()
		test(f)
	})
}

func (f *securedCluster) launch(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
	c, warnings, err := config.Parse(nil, "", env.Settings)
	if err != nil || len(warnings) > 0 && !f.probing {
		return nil, fmt.Errorf("%w %v", err, warnings)
	}
	o := Options{Config: c, Logger: env.Logger, Env: Env{FS: env.FS, Network: env.Network, ReadFile: f.readFile, TierStore: f.tierStore}}
	if f.probing {
		o.Env.Random = random.NewSeeded(uint64(env.ID)).Stream
	}
	if f.withRegistry {
		o.Process.Registry = registry.New
	}
	return Start(ctx, o)
}

// broker returns the broker of a node, or nil if the node is down.
func (f *securedCluster) broker(id int) *Broker {
	b, _ := f.Node(id).Broker().(*Broker)
	return b
}

// wantText fails the test unless the values, printed with spaces between them, contain the text.
func (f *securedCluster) wantText(want string, got ...any) {
	f.Helper()
	if text := fmt.Sprintln(got...); !strings.Contains(text, want) {
		f.Fatalf("got %swant %s", text, want)
	}
}

// Write adds text to the captured log.
func (f *securedCluster) Write(text []byte) (int, error) { return f.Captured.Write(text) }

// logged returns the captured log, once all goroutines are idle.
func (f *securedCluster) logged() string {
	synctest.Wait()
	return f.Captured.String()
}

// newCA creates a CA, makes clients trust it, and replaces the keystore and truststore files that all nodes share.
func (f *securedCluster) newCA() {
	var err error
	f.ca, err = certs.NewCA("ca")
	f.Must(err)
	f.roots.AppendCertsFromPEM(f.ca.CertPEM())
	f.files.Store("ca", f.ca.CertPEM())
	f.files.Store("node", f.issue(certs.Leaf{Name: "node", Hosts: []string{"n1", "n2", "n3", "n4"}}))
}

func (f *securedCluster) issue(leaf certs.Leaf) []byte {
	cert, key, err := f.ca.Issue(leaf)
	f.Must(err)
	return append(key, cert...)
}

func (f *securedCluster) readFile(path string) ([]byte, error) {
	if data, ok := f.files.Load(path); ok {
		return data.([]byte), nil
	}
	return nil, fs.ErrNotExist
}

// tryStart starts a node whose listener L uses a security protocol.
func (f *securedCluster) tryStart(id int, protocol string, set ...string) (*Broker, error) {
	f.Configure(append([]string{
		"listeners=L://n{id}:9092", "listener.security.protocol.map=L:" + protocol,
		"ssl.keystore.type=PEM", "ssl.keystore.location=node", "ssl.truststore.type=PEM", "ssl.truststore.location=ca",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256", "listener.name.l.plain.sasl.jaas.config=" + plainEntry,
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
	}, set...), id)
	err := f.TryStart(id)
	return f.broker(id), err
}

// start starts node 1.
func (f *securedCluster) start(protocol string, set ...string) *Broker {
	f.Helper()
	b, err := f.tryStart(1, protocol, set...)
	f.Must(err)
	return b
}

// clientTLS returns the TLS configuration of a client with a certificate for name, or without one if name is empty.
func (f *securedCluster) clientTLS(name string) *tls.Config {
	c := &tls.Config{RootCAs: f.roots.Clone(), ServerName: "n1", ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	if name != "" {
		pem := f.issue(certs.Leaf{Name: name})
		pair, err := tls.X509KeyPair(pem, pem)
		f.Must(err)
		c.Certificates = append(c.Certificates, pair)
	}
	return c
}

func (f *securedCluster) dialer(c *tls.Config) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := f.Dial(ctx, network, address)
		if err == nil && c != nil {
			nc = tls.Client(nc, c)
		}
		return nc, err
	}
}

// dial connects to node 1. If c is nil, the connection does not use TLS.
func (f *securedCluster) dial(c *tls.Config) *wireClient {
	nc, err := f.dialer(c)(f.Context(), "tcp", "n1:9092")
	f.Must(err)
	f.Cleanup(func() { nc.Close() })
	return &wireClient{t: f.T, c: nc}
}

// client returns a franz-go client of node 1 that produces to topic t. If c is nil, it does not use TLS.
func (f *securedCluster) client(c *tls.Config, opts ...kgo.Opt) *kgo.Client {
	return f.Client(append(opts, kgo.SeedBrokers(cluster.Addr(1)), kgo.Dialer(f.dialer(c)), kgo.DefaultProduceTopic("t"))...)
}

// get returns the broker's whole HTTP response to a GET request, including the headers.
func (f *securedCluster) get(b *Broker, path, token string) string {
	nc, err := f.Dial(f.Context(), "tcp", b.HTTPAddr())
	f.Must(err)
	defer nc.Close()
	fmt.Fprintf(nc, "GET %s HTTP/1.0\r\nAuthorization: Bearer %s\r\n\r\n", path, token)
	response, err := io.ReadAll(nc)
	f.Must(err)
	return string(response)
}

// as returns the option that authenticates a client as a user of plainEntry.
func as(user string) kgo.Opt {
	return kgo.SASL(plain.Auth{User: user, Pass: "pw-of-" + user}.AsMechanism())
}

// alter sets dynamic configs of a node's listener L. pairs alternates between keys and values.
func (f *securedCluster) alter(client *kgo.Client, node int32, pairs ...string) error {
	var changes []kadm.AlterConfig
	for i := 0; i < len(pairs); i += 2 {
		changes = append(changes, kadm.AlterConfig{Name: "listener.name.l." + pairs[i], Value: &pairs[i+1]})
	}
	r, err := kadm.NewClient(client).AlterBrokerConfigs(f.Context(), changes, node)
	f.Must(err)
	if r[0].Err != nil {
		return fmt.Errorf("%w: %s", r[0].Err, r[0].ErrMessage)
	}
	return nil
}
