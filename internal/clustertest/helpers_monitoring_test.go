package clustertest

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

// This file has the helpers for the HTTP endpoints, which need the setting withHTTP, and for "gregor cluster".

// metric returns the value of one sample from a node's /metrics.
func (c *testCluster) metric(node int, sample string) (value float64) {
	c.Helper()
	_, text := c.Get(node, "/metrics")
	_, rest, _ := strings.Cut(text, "\n"+sample+" ")
	if _, err := fmt.Sscan(rest, &value); err != nil {
		c.Fatalf("node %d has no metric %s: %v", node, sample, err)
	}
	return value
}

// awaitHealth waits until a node is not ready for the given reason, or is ready if reason is empty. The node must be
// live the whole time.
func (c *testCluster) awaitHealth(node int, reason string, timeout time.Duration) {
	c.Helper()
	want := http.StatusServiceUnavailable
	if reason == "" {
		want = http.StatusOK
	}
	c.Poll(250*time.Millisecond, timeout, func() error {
		if status, _ := c.Get(node, "/health/live"); status != http.StatusOK {
			c.Fatalf("/health/live of node %d returned %d", node, status)
		}
		if status, body := c.Get(node, "/health"); status != want || !strings.Contains(body, reason) {
			return fmt.Errorf("/health of node %d returns %d %s, want %d %q", node, status, body, want, reason)
		}
		return nil
	})
}

// operator returns the client that "gregor cluster" uses, connected to a node.
func (c *testCluster) operator(node int) *admin.Client {
	c.Helper()
	client, err := admin.Connect(c.Context(), admin.Brokers{Addresses: []string{cluster.Addr(node)}, Dial: c.Dial})
	c.Must(err)
	c.Cleanup(client.Close)
	return client
}

// wantHealth checks the result of "gregor cluster health", and that its output contains a text.
func (c *testCluster) wantHealth(node int, healthy bool, text string) {
	c.Helper()
	h, err := c.operator(node).Health(c.Context())
	c.Must(err)
	if out := render.Health(h); h.Healthy() != healthy || !strings.Contains(out, text) {
		c.Errorf("health: got %v and %q, want %v and %q", h.Healthy(), out, healthy, text)
	}
}
