package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/machine"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Cluster is a set of nodes on one in-memory network. It embeds its test, which it fails when an operation fails.
// Different nodes may be used concurrently.
type Cluster struct {
	testing.TB
	Network memnet.Network
	// LogLevel is the lowest level that is captured from nodes that start from now on. The default is slog.LevelWarn.
	LogLevel slog.Level
	// Captured holds the log lines of all nodes. Each line begins with the node's host name.
	Captured Log

	// TierFS is a file system that all nodes share, for a tier that is a folder.
	TierFS vfs.FS

	launch  Launcher
	clients *memnet.Host

	mu    sync.Mutex // guards nodes
	nodes map[int]*Node
}

// Run calls test with a new cluster in a testing/synctest bubble, so all times are virtual.
func Run(t *testing.T, launch Launcher, test func(*Cluster)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) { test(New(t, launch)) })
}

// New returns a cluster without nodes. When the test ends, the nodes that are still running are shut down in
// descending order of their IDs, because the controllers usually have the lowest ones.
func New(tb testing.TB, launch Launcher) *Cluster {
	c := &Cluster{TB: tb, LogLevel: slog.LevelWarn, TierFS: vfs.NewMem(), launch: launch, nodes: map[int]*Node{}}
	c.clients = c.Network.AddHost("clients")
	tb.Cleanup(func() {
		for _, id := range slices.Backward(c.IDs()) {
			c.Node(id).Stop()
		}
		if tb.Failed() {
			fmt.Fprint(tb.Output(), &c.Captured)
		}
	})
	return c
}

// Node returns the node with an ID. The first call for an ID creates the node's machine.
func (c *Cluster) Node(id int) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes[id] == nil {
		c.nodes[id] = &Node{Machine: machine.New(&c.Network, fmt.Sprint("n", id)), c: c, id: id}
	}
	return c.nodes[id]
}

// IDs returns the IDs of all nodes, running or not, in ascending order.
func (c *Cluster) IDs() []int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.nodes))
}

// Configure replaces the key=value settings that the nodes use from their next startup on. "{id}" in a setting stands
// for the node's ID. If a key appears twice, the later value wins.
func (c *Cluster) Configure(settings []string, ids ...int) {
	for _, id := range ids {
		c.Node(id).settings = settings
	}
}

// TryStart starts the nodes concurrently, because the voters of a new cluster wait for each other. It returns when each
// node has started or failed.
func (c *Cluster) TryStart(ids ...int) error {
	errs := make([]error, len(ids))
	var starting sync.WaitGroup
	for i, id := range ids {
		starting.Go(func() { errs[i] = c.Node(id).tryStart() })
	}
	starting.Wait()
	return errors.Join(errs...)
}

// Start is like TryStart, but fails the test if a node does not start.
func (c *Cluster) Start(ids ...int) {
	c.Helper()
	c.Must(c.TryStart(ids...))
}

// Stop shuts the nodes down cleanly, one after the other.
func (c *Cluster) Stop(ids ...int) {
	c.Helper()
	for _, id := range ids {
		c.Node(id).Stop()
	}
}

// Kill kills the nodes, one after the other.
func (c *Cluster) Kill(ids ...int) {
	for _, id := range ids {
		c.Node(id).Kill()
	}
}

// Link returns the one-way link from one node to another, which a test can cut or delay.
func (c *Cluster) Link(from, to int) *memnet.Link {
	return c.Network.Link(c.Node(from).Name, c.Node(to).Name)
}

// Partition disconnects the nodes from all other nodes and from the clients until Network.Heal is called.
func (c *Cluster) Partition(ids ...int) {
	var names []string
	for _, id := range ids {
		names = append(names, c.Node(id).Name)
	}
	c.Network.Partition(names...)
}

// Must fails the test if err is not nil.
func (c *Cluster) Must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// Await calls check every 100 ms until it returns nil. If that takes longer than the timeout, Await fails the test with
// the last error.
func (c *Cluster) Await(timeout time.Duration, check func() error) {
	c.Helper()
	c.Poll(100*time.Millisecond, timeout, check)
}

// Poll is like Await, with another interval.
func (c *Cluster) Poll(interval, timeout time.Duration, check func() error) {
	c.Helper()
	for began := time.Now(); ; time.Sleep(interval) {
		err := check()
		if err == nil {
			return
		}
		if time.Since(began) > timeout {
			c.Fatalf("after %v: %v", timeout, err)
		}
	}
}
