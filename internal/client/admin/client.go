package admin

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/advertised"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/security/clientauth"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// Brokers describes how to connect and authenticate to a cluster.
type Brokers struct {
	Addresses []string // bootstrap servers, as host:port

	// ConfigFile is a Kafka client properties file. Only security.protocol, ssl.*, sasl.* and client.id are used.
	// Without a file the protocol is PLAINTEXT.
	ConfigFile string

	// Properties override ConfigFile.
	Properties Properties

	// Credentials, if set, replace the SASL settings of ConfigFile.
	Credentials *Credentials

	// Timeout, if positive, limits the wait for the first response and tells brokers how long they may work on a request.
	Timeout time.Duration

	// Tunnel sends all connections to the first address, instead of the advertised one. The cluster must have one broker.
	Tunnel bool

	// Diagnosing lets Open succeed although no advertised address works, for the operations that examine such a cluster.
	Diagnosing bool

	// Dial, if set, opens all connections. It replaces both the host's network and TLS.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// dialTimeout includes the TLS handshake.
const dialTimeout = 10 * time.Second

// connectTimeout is the default limit on the wait for the first response, for each bootstrap server.
const connectTimeout = 10 * time.Second

// A Client administers one cluster. It is safe for concurrent use.
type Client struct {
	kafka   *kgo.Client
	timeout time.Duration // for requests that carry one; 0 for kadm's default
	outage  outage        // only in a Client that reachable has returned

	hasCertificate bool // only in a Client that Connect has returned

	mirror mirroring.Instance // only in a Client that PinMirror has returned
	topics []TopicOutline     // only in a Client that WithPinnedTopics has returned
}

// Connect returns a Client once a broker has responded. The caller must close it.
func Connect(ctx context.Context, brokers Brokers) (*Client, error) {
	c, err := brokers.loadConfig()
	if err != nil {
		return nil, err
	}
	kafka, err := brokers.open(ctx, c)
	if err != nil {
		return nil, err
	}
	return &Client{kafka: kafka, timeout: brokers.Timeout, hasCertificate: c.hasCertificate}, nil
}

// NewClient returns a Client that uses the connections of a franz-go client. Closing either closes both.
func NewClient(kafka *kgo.Client) *Client { return &Client{kafka: kafka} }

// adm returns a kadm client on the connections of c.
func (c *Client) adm() *kadm.Client {
	adm := kadm.NewClient(c.kafka)
	if c.timeout > 0 {
		adm.SetTimeoutMillis(int32(min(c.timeout.Milliseconds(), math.MaxInt32)))
	}
	return adm
}

// Close closes the connections.
func (c *Client) Close() { c.kafka.Close() }

// Open returns a franz-go client with the given options. It sends one request first, because the client would otherwise
// retry an unreachable cluster forever. The client, and each one with its options, connects only to the cluster of the
// bootstrap servers. The caller must close the client.
func (b Brokers) Open(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	c, err := b.loadConfig()
	if err != nil {
		return nil, err
	}
	return b.open(ctx, c, opts...)
}

func (b Brokers) open(ctx context.Context, c clientConfig, opts ...kgo.Opt) (*kgo.Client, error) {
	began := time.Now()
	limit := cmp.Or(b.Timeout, connectTimeout*time.Duration(max(len(b.Addresses), 1)))
	first, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	auth, err := c.options(first, b.Addresses)
	if err != nil {
		return nil, &ConnectError{b.connectError(c, err)}
	}
	checked, err := advertised.Checked(b.Addresses, b.Tunnel, auth)
	if err != nil {
		return nil, err
	}
	auth = append(auth, checked)
	seeds := respondingFirst(first, b.Addresses, auth)
	client, err := kgo.NewClient(append(slices.Concat(opts, auth), kgo.SeedBrokers(seeds...))...)
	if err != nil {
		return nil, err
	}
	if err := client.Ping(first); err != nil {
		defer client.Close()
		if first.Err() == nil && isControllerListener(first, client) {
			err = errControllerListener
		}
		return nil, &ConnectError{b.connectError(c, err)}
	}
	if err := b.checkAdvertised(ctx, client, seeds[0], advertisedTimeout+time.Since(began)); err != nil {
		client.Close()
		return nil, &ConnectError{err}
	}
	return client, nil
}

// respondingFirst rotates a list of bootstrap servers so that it starts with one that responds, if there is one. franz-go
// tries them in order, and would wait for each one that hangs.
func respondingFirst(ctx context.Context, addresses []string, auth []kgo.Opt) []string {
	if len(addresses) < 2 {
		return addresses
	}
	scout, err := kgo.NewClient(append(slices.Clone(auth), kgo.SeedBrokers(addresses...), kgo.DisableClientMetrics())...)
	if err != nil {
		return addresses // the caller gets the same error
	}
	defer scout.Close()
	seeds := scout.SeedBrokers()
	_, i, err := firstSuccess(ctx, func() {}, len(seeds), hedgeDelay, func(i int) (*kmsg.MetadataResponse, error) { return ping(ctx, seeds[i]) })
	if err != nil {
		return addresses
	}
	return slices.Concat(addresses[i:], addresses[:i])
}

var errControllerListener = errors.New("it is a controller listener")

// isControllerListener reports whether the first bootstrap server speaks the Kafka protocol but does not serve Metadata.
func isControllerListener(ctx context.Context, client *kgo.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	resp, err := apiVersions(ctx, client.SeedBrokers()[0])
	return err == nil && hasRequest(resp, kmsg.BrokerRegistration) && !hasRequest(resp, kmsg.Metadata)
}

func withHints(err error, hints []string) error {
	for _, hint := range hints {
		err = fmt.Errorf("%w\n%s", err, hint)
	}
	return err
}

func securityOptions(c config.Channel, withTLS, withSASL bool) (opts []kgo.Opt, _ error) {
	dialer := &net.Dialer{Timeout: dialTimeout}
	env := sasl.Env{ReadFile: textfile.ReadFileBytes, Dial: dialer.DialContext, Java: jaas.NewRuntime(os.Getenv(jaas.OptionsVariable))}
	if id, ok := c.Get("client.id"); ok {
		opts = append(opts, kgo.ClientID(strings.TrimSpace(id)))
	}
	if withTLS {
		dial, err := clientauth.TLSDialer(c, env)
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			return dial(ctx, network, address)
		}))
	}
	if withSASL {
		name, ok := clientauth.MechanismName(c)
		if !ok {
			return nil, errors.New("sasl.mechanism is not set: want PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI")
		}
		mechanism, err := sasl.NewClient(c, name, env)
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.SASL(mechanism))
	}
	return opts, nil
}

// connectError explains why the first request failed, and names the keys that may be wrong. The default suspect is
// security.protocol, because a listener that expects another protocol closes the connection without an error code.
func (b Brokers) connectError(c clientConfig, err error) error {
	at, keys := strings.Join(b.Addresses, ", "), "security.protocol"
	op, _ := errors.AsType[*net.OpError](err)
	expired, waiting := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded), ""
	if expired { // the client redials after a request without a response, so the time can also run out in a dial
		waiting = "\na broker also does not respond while it starts, or waits for a quorum or a recovery; " +
			"`gregor cluster recover` shows its state, and changes nothing without --execute"
	}
	switch {
	case b.Credentials != nil: // the user has no flags or file to check
		return fmt.Errorf("cannot authenticate to %s: %w", at, err)
	case op != nil && op.Op == "dial":
		return fmt.Errorf("cannot connect to a broker at %s: %w\ncheck that the broker is running, and that --broker has its address%s", at, err, waiting)
	case errors.Is(err, errControllerListener):
		return fmt.Errorf("%s does not serve clients: %w\nuse the address of a broker listener", at, err)
	case expired:
		return fmt.Errorf("%s did not respond in time: %w\ncheck that it is the address of a Kafka listener, and that the broker is not overloaded%s", at, err, waiting)
	case len(b.Properties) > 0:
		return withHints(fmt.Errorf("handshake or authentication with %s failed (%v): %w\n%s", at, c.protocol, err, c.flagAdvice(err)), c.hints)
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		keys = "the credentials in sasl.jaas.config"
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		keys = "sasl.mechanism"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		keys = "the host name and ssl.truststore.location"
	case c.protocol.TLS():
		keys = "security.protocol and ssl.keystore.location"
	}
	return withHints(fmt.Errorf("handshake or authentication with %s failed (%v): %w\ncheck %s in %s",
		at, c.protocol, err, keys, cmp.Or(b.ConfigFile, "the file for --command-config, or give --tls or --user")), c.hints)
}

// ClientOptions returns the security protocol of a client's properties, and the options that implement it together
// with ssl.*, sasl.* and client.id.
func ClientOptions(c config.Channel) (security.Protocol, []kgo.Opt, error) {
	p, err := clientauth.Protocol(c)
	if err != nil {
		return p, nil, err
	}
	opts, err := securityOptions(c, p.TLS(), p.SASL())
	if err != nil {
		return p, nil, withHints(err, c.Hints())
	}
	return p, opts, nil
}
