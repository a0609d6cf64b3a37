package gregortest

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/testkit/machine"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Cluster is a Kafka cluster in memory. Each node has its own in-memory disk and its own host on a private network,
// so a test can kill nodes, lose unflushed data and cut links without touching the real machine. In a testing/synctest
// bubble, the cluster runs on virtual time.
//
// Clients reach the cluster only through [Cluster.Dial].
type Cluster struct {
	network memnet.Network
	clients *memnet.Host
	nodes   []*Node
	voters  []string // controller.quorum.voters
	options []Option
}

// NewCluster starts a cluster of n nodes with the IDs 1 to n, and shuts them down when the test ends. Each node is both
// a broker and a controller. With several nodes, partitions can be replicated, and leaders and the controller fail over
// as in production. The options apply to every node, on top of the defaults of [NewBroker].
//
// The nodes do not sync their records, so that what [Node.Crash] loses does not depend on timing.
// Set("log.flush.interval.messages=1") makes them sync each record, as other brokers do.
//
// Set("gregor.tier=file:///tier") turns on tiered storage, in an in-memory folder that all nodes share.
func NewCluster(tb testing.TB, n int, options ...Option) *Cluster {
	tb.Helper()
	if n < 1 {
		tb.Fatalf("gregortest.NewCluster: %d brokers: want at least one", n)
	}
	tier := vfs.NewMem()
	options = slices.Concat([]Option{func(o *gregor.Options) { o.TierFS = tier }}, options)
	c := &Cluster{options: options}
	c.clients = c.network.AddHost("clients")
	for range n {
		b := c.addNode(tb)
		c.voters = append(c.voters, fmt.Sprintf("%d@%s", b.id, b.address(controllerPort)))
	}
	for _, b := range c.nodes {
		if n > 1 {
			b.options = append(b.options, c.roles("broker,controller")...)
			b.options = append(b.options, Set("listeners=PLAINTEXT://"+b.addr()+",CONTROLLER://"+b.address(controllerPort)))
		}
		b.options = append(b.options, options...)
	}
	c.Start()
	return c
}

// addNode adds the next node, configured as a standalone broker.
func (c *Cluster) addNode(tb testing.TB) *Node {
	id := len(c.nodes) + 1
	n := &Node{tb: tb, id: id, machine: machine.New(&c.network, fmt.Sprintf("broker%d", id))}
	n.options = []Option{DataDir("/data"), Set(fmt.Sprintf("node.id=%d", id)), Set("listeners=PLAINTEXT://" + n.addr())}
	c.nodes = append(c.nodes, n)
	tb.Cleanup(n.Stop)
	return n
}

// roles returns the settings that make a node a member of a multi-node cluster.
func (c *Cluster) roles(roles string) []Option {
	return []Option{
		Set("process.roles=" + roles),
		Set("controller.quorum.voters=" + strings.Join(c.voters, ",")), Set("controller.listener.names=CONTROLLER"),
		Set("gregor.accept.open.controller=true"), // only the test can reach the cluster's network
	}
}

// AddBroker starts another broker with the next node ID and the cluster's options. The new node is not a controller.
// The cluster must have been created with at least two nodes.
func (c *Cluster) AddBroker() *Node {
	tb := c.nodes[0].tb
	tb.Helper()
	if len(c.voters) < 2 {
		tb.Fatal("gregortest: cannot add a broker to a single-node cluster, which has no controller listener; call NewCluster with two or more nodes")
	}
	n := c.addNode(tb)
	n.options = slices.Concat(n.options, c.roles("broker"), c.options)
	n.Start()
	return n
}

// Start starts all nodes that are down, concurrently, and fails the test if one does not start. Use it instead of
// [Node.Start] when a majority of the controllers is down, because then each node waits for the others.
func (c *Cluster) Start() {
	tb := c.nodes[0].tb
	tb.Helper()
	errs := make(chan error)
	for _, n := range c.nodes {
		go func() { errs <- n.start() }()
	}
	for range c.nodes {
		if err := <-errs; err != nil {
			tb.Error(err)
		}
	}
	if tb.Failed() {
		tb.FailNow()
	}
}

// Node returns the node with the given ID. IDs start at 1.
func (c *Cluster) Node(id int) *Node { return c.nodes[id-1] }

// Addrs returns the host:port of every broker, for use as bootstrap servers (kgo.SeedBrokers). The addresses are valid
// only with [Cluster.Dial].
func (c *Cluster) Addrs() []string {
	var list []string
	for _, b := range c.nodes {
		list = append(list, b.addr())
	}
	return list
}

// Dial connects to a broker over the cluster's in-memory network. Pass it to the client as its dialer, for example with
// kgo.Dialer.
func (c *Cluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return c.clients.Dial(ctx, network, address)
}

// Clients can be passed to [Cluster.Cut], [Cluster.Delay] and [Cluster.Partition] in place of a node ID. It stands for
// all connections that were made with [Cluster.Dial].
const Clients = 0

// host returns the host name of a node, or that of the clients.
func (c *Cluster) host(id int) string {
	h := c.clients
	if id != Clients {
		h = c.Node(id).machine.Host
	}
	name, _ := h.Name()
	return name
}

// Partition disconnects the given nodes from all other nodes and from the clients, in both directions, until
// [Cluster.Heal] is called. The given nodes can still reach each other. Connections hang instead of failing, and data
// that is sent in the meantime arrives after Heal if its connection is still open.
func (c *Cluster) Partition(ids ...int) {
	var names []string
	for _, id := range ids {
		names = append(names, c.host(id))
	}
	c.network.Partition(names...)
}

// Cut blocks traffic from one node to another until [Cluster.Heal] is called. The opposite direction is not affected.
func (c *Cluster) Cut(from, to int) { c.network.Link(c.host(from), c.host(to)).Cut() }

// Delay adds latency to the traffic from one node to another. It calls delay for each write, and never reorders data. A
// nil delay removes the latency.
func (c *Cluster) Delay(from, to int, delay func() time.Duration) {
	c.network.Link(c.host(from), c.host(to)).SetDelay(delay)
}

// Heal undoes every [Cluster.Partition] and [Cluster.Cut]. It does not remove delays.
func (c *Cluster) Heal() { c.network.Heal() }

// A Node is one machine of a [Cluster]: a disk, a host on the network, and the broker process that runs there. Its
// methods are not safe for concurrent use.
type Node struct {
	tb      testing.TB
	id      int
	machine *machine.Machine
	options []Option
	broker  *gregor.Broker // nil while the node is down
}

// Ports of every node.
const (
	listenPort     = "9092"
	controllerPort = "9093"
)

func (n *Node) addr() string { return n.address(listenPort) }

func (n *Node) address(port string) string {
	return net.JoinHostPort(n.machine.Name, port)
}

// Broker returns the running broker, or nil if the node is down. Each restart creates a new one.
func (n *Node) Broker() *gregor.Broker {
	return n.broker
}

// Disk returns the node's file system, so that a test can inspect or corrupt files, or inject errors with
// [vfs.Mem.SetHook]. [Node.Kill] and [Node.Crash] replace the file system, so call Disk again after them.
//
// To simulate a slow disk in a testing/synctest bubble, let the hook sleep in syncs but not in writes. A log holds a
// mutex while it writes, and virtual time does not advance while a goroutine waits for a mutex.
func (n *Node) Disk() *vfs.Mem { return n.machine.Disk }

// Start restarts the broker on the node's disk. It fails the test if the broker is already running or does not start.
func (n *Node) Start() {
	n.tb.Helper()
	if n.broker != nil {
		n.tb.Fatal("gregortest: the broker is already running")
	}
	if err := n.start(); err != nil {
		n.tb.Fatal(err)
	}
}

func (n *Node) start() error {
	if n.broker != nil {
		return nil
	}
	p := n.machine.NewProcess()
	o := defaults(n.tb)
	o.Logger = p.Logger(o.Logger.Handler())
	o.FS, o.Network, o.Listen = n.machine.Disk, p, ""
	for _, option := range n.options {
		option(&o)
	}
	if random := o.Random; random != nil {
		o.Random = func(purpose string) io.Reader { return random(n.addr() + " " + purpose) }
	}
	b, err := gregor.Start(n.tb.Context(), o)
	if err != nil {
		return err
	}
	n.broker = b
	return nil
}

// Stop shuts the broker down cleanly, like SIGTERM. It does nothing if the node is down.
func (n *Node) Stop() {
	n.tb.Helper()
	if n.broker == nil {
		return
	}
	if err := closeBroker(n.broker); err != nil {
		n.tb.Error(err)
	}
	n.broker = nil
}

// Kill ends the broker like SIGKILL. Its connections are reset and it writes nothing more, but everything that it has
// written stays on the disk, flushed or not. Kill does nothing if the node is down.
func (n *Node) Kill() {
	if n.broker == nil {
		return
	}
	n.machine.Kill()
	_ = closeBroker(n.broker) // only ends the goroutines, which have lost the disk and the network
	n.broker = nil
}

// Crash ends the broker like a power loss. Flushed data survives. rng decides which unflushed data survives; if rng is
// nil, none does. See [vfs.Mem.CrashClone].
func (n *Node) Crash(rng *rand.Rand) {
	n.Kill()
	n.machine.Disk = n.machine.Disk.CrashClone(rng)
}
