package tool

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/advertised"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// A Target says which cluster a tool connects to, and how.
type Target struct {
	Servers     string   // --bootstrap-server
	Controllers string   // --bootstrap-controller
	ConfigFile  string   // --command-config
	Properties  []string // --command-property, each key=value; they override the file
}

// Config reads the client properties of the target.
func (t Target) Config() (config.Channel, error) {
	var text []byte
	if t.ConfigFile != "" {
		var err error
		if text, err = textfile.ReadProperties(t.ConfigFile); err != nil {
			return config.Channel{}, err
		}
	}
	for _, property := range t.Properties {
		key, value, _ := strings.Cut(property, "=")
		text = append(text, "\n\n"+properties.EscapeKey(key)+"="+properties.Escape(value)...) // the empty line ends a continued line
	}
	c, err := config.ParseClient(bytes.NewReader(text), cmp.Or(t.ConfigFile, "--command-property"))
	if err != nil {
		return c, Throw(ConfigException, "%v", err)
	}
	return c, nil
}

// A Client takes the place of Kafka's AdminClient. Requests are made through Call.
type Client struct {
	// Kafka is the underlying client. Its requests have neither the retries nor the time limit of Call.
	Kafka *kgo.Client

	Config         config.Channel // the client properties; without IsSet, Get may return a broker's default
	RequestTimeout time.Duration  // request.timeout.ms
	APITimeout     time.Duration  // default.api.timeout.ms, which limits a call with all its retries
	APITimeoutName string         // the key or option that sets APITimeout

	env         *Env
	opts        []kgo.Opt // without bootstrap servers
	bootstrap   []string
	controllers bool // bootstrap has the addresses of controllers
	warn        sync.Once

	mu     sync.Mutex
	direct map[string]*kgo.Client // by address, for nodes that Metadata does not list
}

// Connect validates the target and returns a client. The first call connects, and waits for a cluster that is still
// starting, as Kafka's tools do. opts are applied to Client.Kafka. The caller must close the client.
func Connect(ctx context.Context, env *Env, t Target, opts ...kgo.Opt) (*Client, error) {
	properties, err := t.Config()
	if err != nil {
		return nil, err
	}
	c := &Client{Config: properties, APITimeoutName: "default.api.timeout.ms", env: env, direct: map[string]*kgo.Client{}}
	if err := c.readTimeouts(); err != nil {
		return nil, err
	}
	if err := c.readBootstrap(ctx, t); err != nil {
		return nil, creationFailed(err)
	}
	_, security, err := admin.ClientOptions(properties)
	if err != nil {
		return nil, creationFailed(err)
	}
	c.opts = append([]kgo.Opt{
		kgo.ClientID("adminclient-1"),
		kgo.DisableClientMetrics(),
		kgo.RequestTimeoutOverhead(min(max(c.RequestTimeout, 100*time.Millisecond), 15*time.Minute)),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(backoff),
	}, security...)
	if env.Dial != nil {
		c.opts = append(c.opts, kgo.Dialer(env.Dial))
	}
	checked, err := advertised.Checked(c.bootstrap, false, c.opts)
	if err != nil {
		return nil, creationFailed(err)
	}
	c.opts = append(c.opts, checked)
	if c.Kafka, err = kgo.NewClient(slices.Concat(c.opts, opts, []kgo.Opt{kgo.SeedBrokers(c.bootstrap...)})...); err != nil {
		return nil, creationFailed(err)
	}
	return c, nil
}

func creationFailed(cause error) error {
	return &Exception{Class: KafkaException, Message: "Failed to create new KafkaAdminClient", Cause: cause}
}

// Close closes the connections.
func (c *Client) Close() {
	c.Kafka.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, client := range c.direct {
		client.Close()
	}
}

// Bootstrap returns the bootstrap addresses as host:port, in the order of Kafka.SeedBrokers.
func (c *Client) Bootstrap() []string { return c.bootstrap }

// UsesControllers reports whether the client was bootstrapped from controllers.
func (c *Client) UsesControllers() bool { return c.controllers }

// TimeoutMillis is the value for the timeout field of a request.
func (c *Client) TimeoutMillis() int32 {
	return int32(min(c.RequestTimeout, c.APITimeout).Milliseconds())
}

func (c *Client) readTimeouts() error {
	request, _, err := c.millis("request.timeout.ms", 30*time.Second)
	if err != nil {
		return err
	}
	api, isSet, err := c.millis("default.api.timeout.ms", time.Minute)
	if err != nil {
		return err
	}
	if isSet && api < request {
		return creationFailed(Throw(ConfigException,
			"The specified value of default.api.timeout.ms must be no smaller than the value of request.timeout.ms."))
	}
	c.RequestTimeout, c.APITimeout = request, max(api, request)
	return nil
}

func (c *Client) millis(key string, otherwise time.Duration) (_ time.Duration, isSet bool, _ error) {
	if !c.Config.IsSet(key) {
		return otherwise, false, nil
	}
	text, _ := c.Config.Get(key)
	n, err := ParseInt(strings.TrimSpace(text))
	switch {
	case err != nil:
		return 0, true, Throw(ConfigException, "Invalid value %s for configuration %s: Not a number of type INT", text, key)
	case n < 0:
		return 0, true, Throw(ConfigException, "Invalid value %d for configuration %s: Value must be at least 0", n, key)
	}
	return time.Duration(n) * time.Millisecond, true, nil
}

// readBootstrap takes the addresses from the command line, or else from the properties.
func (c *Client) readBootstrap(ctx context.Context, t Target) error {
	if t.Servers == "" && t.Controllers == "" {
		t.Servers, _ = c.Config.Get("bootstrap.servers")
		t.Controllers, _ = c.Config.Get("bootstrap.controllers")
	}
	switch {
	case t.Servers == "" && t.Controllers == "":
		return Throw(ConfigException, "You must set either bootstrap.servers or bootstrap.controllers")
	case t.Servers != "" && t.Controllers != "":
		return Throw(ConfigException, "You cannot set both bootstrap.servers and bootstrap.controllers")
	}
	c.controllers = t.Controllers != ""
	for url := range strings.SplitSeq(cmp.Or(t.Servers, t.Controllers), ",") {
		if url = strings.TrimSpace(url); url == "" {
			continue
		}
		address, err := parseURL(url)
		if err != nil {
			return err
		}
		c.bootstrap = append(c.bootstrap, address)
	}
	if !slices.ContainsFunc(c.bootstrap, func(address string) bool { return c.mayResolve(ctx, address) }) {
		return Throw(ConfigException, "No resolvable bootstrap urls given in bootstrap.servers")
	}
	return nil
}

// parseURL returns host:port. Like Kafka, it accepts and ignores a listener name, as in PLAINTEXT://host:9092.
func parseURL(url string) (string, error) {
	address := url
	if _, rest, ok := strings.Cut(url, "://"); ok {
		address = rest
	}
	host, port, _ := strings.CutLast(address, ":")
	host = strings.Trim(host, "[]")
	if port == "" || strings.Trim(port, "0123456789") != "" || strings.ContainsAny(host, " /@") {
		return "", Throw(ConfigException, "Invalid url in bootstrap.servers: %s", url)
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return "", Throw(ConfigException, "Invalid port in bootstrap.servers: %s", url)
	}
	return net.JoinHostPort(cmp.Or(host, "localhost"), port), nil
}

// mayResolve reports false only if the host is known not to exist.
func (c *Client) mayResolve(ctx context.Context, address string) bool {
	if wait, _, _ := c.millis("bootstrap.resolve.timeout.ms", 0); c.env.Dial != nil || wait > 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, c.RequestTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(address)
	_, err := net.DefaultResolver.LookupHost(ctx, host)
	dns, ok := errors.AsType[*net.DNSError](err)
	return !ok || !dns.IsNotFound
}
