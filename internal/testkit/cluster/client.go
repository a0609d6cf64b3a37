package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// Addr returns the address of a node's client listener, which by convention is on port 9092.
func Addr(node int) string { return fmt.Sprintf("n%d:9092", node) }

// Addrs returns the client addresses of all nodes, in the order of their IDs.
func (c *Cluster) Addrs() (addrs []string) {
	for _, id := range c.IDs() {
		addrs = append(addrs, Addr(id))
	}
	return addrs
}

// Dial connects from the clients' host.
func (c *Cluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return c.clients.Dial(ctx, network, address)
}

// Client returns a franz-go client that is closed when the test ends. Its seed brokers are all nodes that exist so far,
// unless opts names others.
func (c *Cluster) Client(opts ...kgo.Opt) *kgo.Client {
	c.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial)}, opts...)...)
	c.Must(err)
	c.Cleanup(client.Close)
	return client
}

// Connect returns a single connection to a port of a node, which is opened by its first request. The caller closes it.
func (c *Cluster) Connect(node, port int) *peer.Client {
	return peer.New(peer.Options{Timeout: 2 * time.Minute, Dial: func(ctx context.Context) (net.Conn, error) {
		return c.Dial(ctx, "tcp", fmt.Sprintf("n%d:%d", node, port))
	}})
}

// Request sends one request to a port of a node, on a new connection and without retries. It fails the test if there is
// no response, but does not check the response's error codes.
func (c *Cluster) Request(node, port int, version int16, req kmsg.Request) kmsg.Response {
	c.Helper()
	conn := c.Connect(node, port)
	defer conn.Close()
	resp, err := conn.Request(c.Context(), req, version)
	if err != nil {
		c.Fatalf("node %d did not respond to %s: %v", node, kmsg.NameForKey(req.Key()), err)
	}
	return resp
}

// WithHTTPToken is the setting that lets Get read all routes of a node with authentication or ACLs.
const WithHTTPToken = "gregor.http.token=" + httpToken

const httpToken = "token-of-the-tests"

// Get sends an HTTP GET request to port 80 of a node, with the token of WithHTTPToken.
// It fails the test if there is no response within a second.
func (c *Cluster) Get(node int, path string) (status int, body string) {
	c.Helper()
	client := http.Client{Transport: &http.Transport{DialContext: c.Dial, DisableKeepAlives: true}, Timeout: time.Second}
	request, err := http.NewRequest(http.MethodGet, fmt.Sprintf("http://n%d%s", node, path), nil)
	c.Must(err)
	request.Header.Set("Authorization", "Bearer "+httpToken)
	resp, err := client.Do(request)
	if err != nil {
		c.Fatalf("node %d did not respond to GET %s: %v", node, path, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	c.Must(err)
	return resp.StatusCode, string(text)
}
