package rpc

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// A ControllerChannel holds the connections to one controller at a time. Each API has its own connections, so that a
// heartbeat never queues behind a forwarded client request. (Kafka class NodeToControllerChannelManager.)
type ControllerChannel struct {
	Dial     func(ctx context.Context, address string) (net.Conn, error)
	Verify   func(address string, summary []byte) error // see peer.Options
	ClientID string
	Timeout  time.Duration   // for each request
	Traffic  metrics.Traffic // counts the requests on all connections

	served atomic.Pointer[[]kmsg.ApiVersionsResponseApiKey] // the API versions from the newest connection

	// mu is not held while a connection is used.
	mu struct {
		sync.Mutex
		target  controllerTarget
		clients map[int16]*peer.Pool
	}
}

// A controllerTarget is where a ControllerChannel's connections lead.
type controllerTarget struct {
	address string
	expect  peer.Identity // zero if any controller will do

	// epoch is the quorum's epoch. A controller that leads in a later one may have restarted at another IP address, and
	// the connections to its old address would only time out.
	epoch int32
}

// Request sends a request to the controller at address. If the address differs from the previous one, requests to the
// previous controller are canceled, because it is no longer expected to be the active one.
func (c *ControllerChannel) Request(ctx context.Context, address string, req kmsg.Request, max int16) (kmsg.Response, error) {
	return c.client(controllerTarget{address: address}, req.Key()).Request(ctx, req, max)
}

func (c *ControllerChannel) client(target controllerTarget, key int16) *peer.Pool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.target != target {
		c.switchLocked(target)
	}
	if c.mu.clients[key] == nil {
		c.mu.clients[key] = peer.NewPool(peer.Options{
			Dial:     func(ctx context.Context) (net.Conn, error) { return c.Dial(ctx, target.address) },
			Expect:   target.expect,
			Verify:   c.Verify,
			ClientID: c.ClientID, Timeout: c.Timeout, Traffic: &c.Traffic,
			Serves: func(list []kmsg.ApiVersionsResponseApiKey) { c.served.Store(&list) },
		}, controllerConnections(key))
	}
	return c.mu.clients[key]
}

// controllerConnections returns how many requests of an API may be in flight. Those on behalf of clients are independent of
// each other, and the controller commits concurrent ones together. The others are sent in order.
func controllerConnections(key int16) int {
	if k := kmsg.Key(key); k == kmsg.Envelope || k == kmsg.CreateTopics || k == kmsg.Fetch {
		return connectionsPerAPI
	}
	return 1
}

func (c *ControllerChannel) switchLocked(target controllerTarget) {
	for _, client := range c.mu.clients {
		client.Close()
	}
	c.mu.target, c.mu.clients = target, map[int16]*peer.Pool{}
}

// Close closes all connections and cancels the requests in flight, except for changes that were sent. A later request
// connects again.
func (c *ControllerChannel) Close(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.switchLocked(controllerTarget{})
	return nil
}
