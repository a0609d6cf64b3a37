package launcher

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/client/testcluster"
	"github.com/gregor-kafka/gregor/internal/launch"
)

// A cluster is the nodes of a launcher and what they share. Its fields are nil until create has set them.
type cluster struct {
	executable   string
	detached     bool // the terminal's signals do not reach the nodes
	dir          *launch.TempDir
	layout       *testcluster.Layout
	logFile      *os.File
	releasePorts func()
	registry     net.Listener // leads to the registry of any running node; only with several nodes
	nodes        []*node
}

// selectNodes returns the node with an ID, or all nodes for nil.
func (c *cluster) selectNodes(id *int) ([]*node, error) {
	if id == nil {
		return c.nodes, nil
	}
	i := slices.Index(c.layout.IDs, *id)
	if i < 0 {
		return nil, fmt.Errorf("there is no node %d: the IDs are %v", *id, c.layout.IDs)
	}
	return c.nodes[i : i+1], nil
}

func (c *cluster) running() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !n.running() })
}

func (c *cluster) hasQuorum() bool { return len(c.running()) > len(c.nodes)/2 }

// start starts those of the nodes that are down. A node cannot serve without a quorum, so the call that completes the
// quorum also waits for the nodes of earlier calls.
func (c *cluster) start(ctx context.Context, nodes []*node) error {
	expected := c.running()
	for _, n := range nodes {
		if slices.Contains(expected, n) {
			continue
		}
		if err := n.start(c.executable, c.dir); err != nil {
			return err
		}
		expected = append(expected, n)
	}
	if len(expected) <= len(c.nodes)/2 {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failures := make(chan error, len(expected))
	var waiting sync.WaitGroup
	for _, n := range expected {
		waiting.Go(func() {
			if err := n.awaitService(ctx); err != nil {
				failures <- err
				cancel() // the others may be waiting for this node
			}
		})
	}
	waiting.Wait()
	close(failures)
	return <-failures
}

// stop shuts nodes down cleanly, all at once.
func (c *cluster) stop(ctx context.Context, nodes []*node) error {
	failures := make([]error, len(nodes))
	var stopping sync.WaitGroup
	for i, n := range nodes {
		stopping.Go(func() { failures[i] = n.stop(ctx) })
	}
	stopping.Wait()
	return errors.Join(failures...)
}

func (c *cluster) kill(nodes []*node) {
	var killing sync.WaitGroup
	for _, n := range nodes {
		killing.Go(n.kill)
	}
	killing.Wait()
}

// readiness returns the ready line. It includes the nodes that are down, because they keep their addresses.
func (c *cluster) readiness() launch.Readiness {
	r := c.nodes[0].ready
	r.PID, r.LogFile, r.Nodes = os.Getpid(), c.logFile.Name(), nil
	r.Listeners, r.CAFile, r.ClientCertFile = c.layout.Bootstrap(), c.layout.CAFile, c.layout.ClientCertFile
	if c.registry != nil {
		scheme, _, _ := strings.Cut(r.RegistryURL, ":")
		r.RegistryURL = scheme + "://" + c.registry.Addr().String()
	}
	for i, n := range c.nodes {
		described := n.ready.Nodes[0]
		if n.running() {
			described.PID = n.process.cmd.Process.Pid
		}
		r.Nodes = append(r.Nodes, described)
		if i > 0 {
			r.BootstrapServers += "," + described.Address
		}
	}
	return r
}

// close kills the nodes, whose data nobody will read again, and releases the rest.
func (c *cluster) close() error {
	c.kill(c.nodes)
	if c.layout != nil {
		c.layout.Release()
	}
	if c.releasePorts != nil {
		c.releasePorts()
	}
	if c.registry != nil {
		c.registry.Close()
	}
	if c.logFile != nil {
		c.logFile.Close()
	}
	if c.dir == nil {
		return nil
	}
	return c.dir.Remove()
}
