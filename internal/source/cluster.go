package source

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// Options configure a Cluster.
type Options struct {
	Bootstrap  []string          // host:port
	Properties map[string]string // see mirroring.Definition
	ClientID   string            // unless Properties has client.id

	Dial       func(ctx context.Context, network, address string) (net.Conn, error)
	DialLogsIn bool // Dial itself uses SASL, or has a client certificate to offer
	ReadFile   func(string) ([]byte, error)
	SecretDirs []string // the only directories whose files Properties may name

	ResponseMax int // of a Fetch, in bytes; 0 means 64 MiB
	Logger      *slog.Logger
}

const (
	requestTimeout = 30 * time.Second
	// connectionsMax limits the connections for administrative requests to one broker.
	connectionsMax = 4
)

// A Cluster is the client of one source. It is safe for concurrent use.
type Cluster struct {
	o        Options
	life     context.Context // canceled by Close
	end      context.CancelFunc
	checker  responseChecker
	settings atomic.Pointer[settings] // of the latest connection
	view     atomic.Pointer[view]     // stored with mu held

	mu struct {
		sync.Mutex
		endpoints map[string]*endpoint // by address
		leaders   map[*peer.Client]struct{}

		preferred      string // the address that Metadata tries first
		preferredSince time.Time
	}
}

// A view is what the latest Metadata response said about the cluster. It is immutable.
type view struct {
	clusterID   string
	brokers     map[int32]string
	staleEpochs bool // before Kafka 2.4, Metadata can keep reporting an old leader epoch, which the leader would reject
}

// currentEpoch returns the value for a request's CurrentLeaderEpoch.
func (v *view) currentEpoch(epoch int32) int32 {
	if v.staleEpochs {
		return -1
	}
	return epoch
}

// An endpoint has the connections for administrative requests to one address.
type endpoint struct {
	pool     *peer.Pool
	throttle throttle
	suspect  atomic.Bool // its latest request failed or was overtaken by a later one to another address, or it may have stale metadata
}

// New returns a Cluster that is not connected yet. The caller must close it.
func New(o Options) *Cluster {
	o.ClientID = cmp.Or(strings.TrimSpace(o.Properties["client.id"]), o.ClientID)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	c := &Cluster{o: o}
	c.life, c.end = context.WithCancel(context.Background())
	c.view.Store(&view{})
	c.mu.endpoints, c.mu.leaders = map[string]*endpoint{}, map[*peer.Client]struct{}{}
	return c
}

// Close closes all connections, including those of Leaders, and cancels the requests in flight.
func (c *Cluster) Close() {
	c.end()
	c.mu.Lock()
	endpoints, leaders := c.mu.endpoints, c.mu.leaders
	c.mu.endpoints, c.mu.leaders = nil, nil
	c.mu.Unlock()
	for _, e := range endpoints {
		e.pool.Close()
	}
	for client := range leaders {
		client.Close()
	}
}

// AnyBroker lets Request choose a broker that responds.
const AnyBroker = -1

// Request sends req to a broker in the highest common version up to maxVersion. It does not retry, and does not examine the error
// codes of the response. It rejects a request that could write.
func (c *Cluster) Request(ctx context.Context, broker int32, req kmsg.Request, maxVersion int16) (kmsg.Response, error) {
	if !onlyReads(req) {
		return nil, fmt.Errorf("a mirror does not send %s, because that request can change the source", kmsg.NameForKey(req.Key()))
	}
	address, err := c.address(ctx, broker)
	if err != nil {
		return nil, err
	}
	return c.send(ctx, address, req, maxVersion)
}

func onlyReads(req kmsg.Request) bool {
	switch req.(type) {
	case metadataRequest, *kmsg.ApiVersionsRequest, *kmsg.FindCoordinatorRequest, *kmsg.OffsetFetchRequest, *kmsg.OffsetForLeaderEpochRequest, *kmsg.FetchRequest:
		return true
	}
	name := kmsg.NameForKey(req.Key())
	return strings.HasPrefix(name, "List") || strings.Contains(name, "Describe")
}

// Ping checks that a broker accepts the credentials and responds at its advertised address.
func (c *Cluster) Ping(ctx context.Context, broker int32) error {
	address, err := c.address(ctx, broker)
	if err == nil {
		_, err = c.send(ctx, address, newMetadataRequest([]string{}), metadataVersion) // ApiVersions needs no authentication
	}
	return err
}

// address returns the address of a broker. It requests the list of brokers if it does not know that broker, and for AnyBroker.
func (c *Cluster) address(ctx context.Context, broker int32) (string, error) {
	if address, ok := c.view.Load().brokers[broker]; ok {
		return address, nil
	}
	_, responder, err := c.discover(ctx, []string{})
	if err != nil || broker == AnyBroker {
		return responder, err
	}
	if address, ok := c.view.Load().brokers[broker]; ok {
		return address, nil
	}
	return "", fmt.Errorf("broker %d of the source is not running", broker)
}

// send sends a request on an administrative connection.
func (c *Cluster) send(ctx context.Context, address string, req kmsg.Request, maxVersion int16) (kmsg.Response, error) {
	e, err := c.endpoint(address)
	if err != nil {
		return nil, err
	}
	if err := e.throttle.wait(ctx, c.life); err != nil {
		return nil, err
	}
	resp, err := e.pool.Request(ctx, req, maxVersion)
	if ctx.Err() == nil {
		e.suspect.Store(err != nil && !isUnsupported(err))
	}
	if err != nil {
		return nil, fmt.Errorf("%s to %.300q: %w", kmsg.NameForKey(req.Key()), address, err)
	}
	e.throttle.observe(resp)
	return resp, nil
}

func (c *Cluster) endpoint(address string) (*endpoint, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.endpoints == nil {
		return nil, net.ErrClosed
	}
	e := c.mu.endpoints[address]
	if e == nil {
		o := c.peerOptions(address)
		o.Repeatable = true // never for a fetch, whose caller must learn of each new connection
		e = &endpoint{pool: peer.NewPool(o, connectionsMax)}
		c.mu.endpoints[address] = e
	}
	return e, nil
}

func (c *Cluster) peerOptions(address string) peer.Options {
	return peer.Options{
		Dial:     func(ctx context.Context) (net.Conn, error) { return c.dial(ctx, address) },
		ClientID: c.o.ClientID, Timeout: requestTimeout, CheckResponse: c.checker.check,
	}
}
