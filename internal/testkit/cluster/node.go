package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/machine"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	startupTimeout  = 3 * time.Minute // the voters of a new cluster would wait for each other forever
	shutdownTimeout = 30 * time.Second
)

// A Launcher starts a broker, and returns once the broker is serving. ctx limits only the startup.
type Launcher func(ctx context.Context, env Env) (Broker, error)

// An Env is what a Launcher must give to the broker.
type Env struct {
	ID       int
	Settings []string // key=value
	FS       vfs.FS
	TierFS   vfs.FS
	Network  *machine.Process
	Logger   *slog.Logger
}

// A Broker is a running *gregor.Broker or *broker.Broker.
type Broker interface {
	ClusterID() string
	NodeID() int32
	Close(context.Context) error
}

// A Node is a machine and the broker that runs on it. It is not safe for concurrent use.
type Node struct {
	*machine.Machine
	c        *Cluster
	id       int
	settings []string
	broker   Broker // nil while the node is down
}

// Broker returns the running broker, or nil if the node is down.
func (n *Node) Broker() Broker { return n.broker }

// Start starts the node with its current settings and disk. It fails the test if the node does not start.
func (n *Node) Start() {
	n.c.Helper()
	n.c.Must(n.tryStart())
}

func (n *Node) tryStart() error {
	if n.broker != nil {
		return fmt.Errorf("node %d is already running", n.id)
	}
	settings := slices.Concat([]string{"node.id={id}", "log.dirs=/data"}, n.settings)
	for i, s := range settings {
		settings[i] = strings.ReplaceAll(s, "{id}", strconv.Itoa(n.id))
	}
	ctx, cancel := context.WithTimeout(n.c.Context(), startupTimeout)
	defer cancel()
	p := n.NewProcess()
	handler := slog.NewTextHandler(nodeLog{n}, &slog.HandlerOptions{Level: n.c.LogLevel})
	b, err := n.c.launch(ctx, Env{ID: n.id, Settings: settings, FS: n.Disk, TierFS: n.c.TierFS, Network: p, Logger: p.Logger(handler)})
	if err != nil {
		return fmt.Errorf("starting node %d: %w", n.id, err)
	}
	n.broker = b
	return nil
}

// Stop shuts the node down cleanly, if it is running.
func (n *Node) Stop() {
	n.c.Helper()
	if err := n.close(); err != nil {
		n.c.Errorf("shutting down node %d: %v", n.id, err)
	}
}

// Kill ends the node like SIGKILL, if it is running. Data that was written but not synced stays on the disk.
func (n *Node) Kill() {
	if n.broker != nil {
		n.Machine.Kill()
		_ = n.close() // only ends the goroutines, which have lost the disk and the network
	}
}

// Crash ends the node like a power loss. rng decides which unsynced data survives; if rng is nil, none does.
func (n *Node) Crash(rng *rand.Rand) {
	n.Kill()
	n.Disk = n.Disk.CrashClone(rng)
}

func (n *Node) close() error {
	b := n.broker
	if b == nil {
		return nil
	}
	n.broker = nil
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	return b.Close(ctx)
}
