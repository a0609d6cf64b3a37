// Package loopback runs a test's Kafka cluster on real ports of this machine, so that any client or child process can reach it.
// The cluster can have fixed ports and node IDs, several listeners, TLS, users and ACLs.
//
// To simulate crashes and network faults, use [gregortest.NewCluster] instead.
package loopback

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/testcluster"
)

// timeout limits the startup and the shutdown of nodes.
const timeout = time.Minute

// Options describe a cluster. The zero value is one node with a PLAINTEXT listener on a free port.
type Options struct {
	// Nodes is the number of nodes. The default is 1, or the length of NodeIDs or Ports.
	Nodes int

	// NodeIDs has the ID of each node. The default is 1, 2 and so on.
	NodeIDs []int

	// Ports has the port of each node. The default is free ports.
	Ports []int

	// TLS encrypts the connections, with certificates from a new CA; see [Cluster.CAFile].
	TLS bool

	// Users requires SASL, and has the password of each user for PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512.
	Users map[string]string

	// ACLs, if not nil, are all that is allowed. Each is a rule such as "alice read,write topic:orders", optionally after "deny".
	ACLs []string

	// Listeners replace the one listener that Ports, TLS and Users describe. Each is a protocol such as "SSL", which gets free
	// ports, or has an address with a port for each node, such as "SSL://localhost:9093,9094".
	Listeners []string

	// Topics has the number of partitions of each topic to create.
	Topics map[string]int

	// Settings are the broker configs of every node.
	Settings map[string]string
}

// A Cluster runs in the test's process, with its data in a temporary directory. Its methods are not safe for concurrent use.
type Cluster struct {
	tb      testing.TB
	dir     string
	layout  *testcluster.Layout
	brokers []*gregor.Broker // in the order of layout.IDs; nil while a node is down
}

// NewCluster starts a cluster, and shuts it down when the test ends. It fails the test if an option is invalid or a node does
// not start. The brokers' warnings and errors go to the test's log.
func NewCluster(tb testing.TB, o Options) *Cluster {
	tb.Helper()
	c := &Cluster{tb: tb, dir: tb.TempDir()}
	spec := testcluster.Spec{
		Nodes: o.Nodes, NodeIDs: o.NodeIDs, Ports: o.Ports, Listeners: o.Listeners,
		TLS: o.TLS, Users: o.Users, ACLs: o.ACLs, Settings: o.Settings,
	}
	var err error
	c.layout, err = testcluster.NewLayout(spec, c.dir)
	c.must(err)
	tb.Cleanup(c.layout.Release)
	c.brokers = make([]*gregor.Broker, len(c.layout.IDs))
	tb.Cleanup(func() { c.Stop(c.layout.IDs...) })
	c.Start(c.layout.IDs...)

	ctx, cancel := context.WithTimeout(tb.Context(), timeout)
	defer cancel()
	c.must(c.layout.Provision(ctx))
	c.must(c.createTopics(ctx, o.Topics))
	return c
}

func (c *Cluster) must(err error) {
	c.tb.Helper()
	if err != nil {
		c.tb.Fatal("loopback: ", err)
	}
}

func (c *Cluster) createTopics(ctx context.Context, partitions map[string]int) error {
	if len(partitions) == 0 {
		return nil
	}
	client, err := c.layout.Admin(ctx, []int{0})
	if err != nil {
		return err
	}
	defer client.Close()
	for _, name := range slices.Sorted(maps.Keys(partitions)) {
		o := admin.CreateOptions{Partitions: int32(partitions[name]), ReplicationFactor: -1}
		if _, err := client.CreateTopics(ctx, o, name); err != nil {
			return err
		}
	}
	return nil
}

// Start starts the nodes with these IDs unless they are running, with their addresses and data. A node waits for a majority of
// the nodes, so start those that it needs in the same call.
func (c *Cluster) Start(ids ...int) {
	c.tb.Helper()
	c.each(ids, func(ctx context.Context, node int) (err error) {
		if c.brokers[node] == nil {
			c.brokers[node], err = gregor.Start(ctx, c.options(node))
		}
		return err
	})
}

// Stop shuts the nodes with these IDs down cleanly, unless they are down.
func (c *Cluster) Stop(ids ...int) {
	c.tb.Helper()
	c.each(ids, func(ctx context.Context, node int) error {
		b := c.brokers[node]
		if b == nil {
			return nil
		}
		c.brokers[node] = nil
		return b.Close(ctx)
	})
}

// each calls f for several nodes at once, and cancels the other calls when one fails.
func (c *Cluster) each(ids []int, f func(ctx context.Context, node int) error) {
	c.tb.Helper()
	for _, id := range ids {
		if !slices.Contains(c.layout.IDs, id) {
			c.must(fmt.Errorf("there is no node %d: the IDs are %v", id, c.layout.IDs))
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	failures := make([]error, len(c.brokers))
	var calls sync.WaitGroup
	for node, id := range c.layout.IDs {
		if !slices.Contains(ids, id) {
			continue
		}
		calls.Go(func() {
			if err := f(ctx, node); err != nil {
				failures[node] = fmt.Errorf("node %d: %w", id, err)
				cancel()
			}
		})
	}
	calls.Wait()
	c.must(errors.Join(failures...))
}

func (c *Cluster) options(node int) gregor.Options {
	id := c.layout.IDs[node]
	o := gregor.Options{
		DataDir: filepath.Join(c.dir, fmt.Sprint(id)),
		Set:     []string{"group.initial.rebalance.delay.ms=0", "log.flush.interval.ms=9223372036854775807"},
		Logger:  slog.New(slog.NewTextHandler(c.tb.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", id),
	}
	for key, value := range c.layout.Settings(node) {
		o.Set = append(o.Set, key+"="+value)
	}
	return o
}

// Addrs returns the host:port of each node's first listener, for use as bootstrap servers.
func (c *Cluster) Addrs() []string { return c.layout.Addresses() }

// ListenerAddrs is like [Cluster.Addrs] for the listener with a name, such as "SSL". It fails the test if there is none.
func (c *Cluster) ListenerAddrs(name string) []string {
	c.tb.Helper()
	addresses, ok := c.layout.Bootstrap()[name]
	if !ok {
		c.must(fmt.Errorf("there is no listener %q", name))
	}
	return strings.Split(addresses, ",")
}

// CAFile returns the path of the PEM certificate that clients must trust, or "" if no listener uses TLS.
func (c *Cluster) CAFile() string { return c.layout.CAFile }

// ClientCertFile returns the path of a PEM file with the key and the certificate of the user CN=client, or "" if no listener
// uses TLS.
func (c *Cluster) ClientCertFile() string { return c.layout.ClientCertFile }
