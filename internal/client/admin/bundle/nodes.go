package bundle

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/web"
)

const nodesDir = "nodes/"

// nodesAtOnce limits the memory, because each node's response may have extension.DiagnosticsBytesMax.
const nodesAtOnce = 16

const useData = "to include a node that serves no clients, run this command on its machine with --data"

// items are the files that each node produces. The profiles come first, because they need none of the node's locks, and show why
// a later item hangs.
var items = []struct {
	item extension.DiagnosticsItem
	name string
	copy func(io.Writer, io.Reader) error
}{
	{extension.GoroutineProfile, "goroutines.txt", copyRedacted},
	{extension.HeapProfile, "heap.pprof", copyProfile},
	{extension.CPUProfile, "cpu.pprof", copyProfile},
	{extension.NodeHealth, "health.json", copyRedacted},
	{extension.NodeMetrics, "metrics.txt", copyRedacted},
}

// A diagnoser is a connection to a node, over the Kafka protocol or its Unix socket.
type diagnoser interface {
	Diagnose(context.Context, extension.DiagnosticsQuery) ([]byte, error)
}

// contactNodes starts to collect each node that responds within ContactTimeout. It returns, by address, whether each node has
// responded.
func (c *Collector) contactNodes(ctx context.Context, client *admin.Client, nodes []admin.Endpoint) map[string]bool {
	responded := make([]bool, len(nodes))
	var contacts sync.WaitGroup
	for i, e := range nodes {
		contacts.Go(func() {
			dir := fmt.Sprintf("%s%d/", nodesDir, e.Node)
			node, err := c.contact(ctx, client, e)
			if err != nil {
				c.lack(dir, fmt.Errorf("%w; %s", err, useData))
				return
			}
			responded[i] = true
			c.work.Go(func() {
				defer node.Close()
				configs, err := node.Configs(ctx)
				if err == nil {
					hideSecrets(configs)
				}
				c.addResult(dir+"configs.json", configs, err)
				c.collectItems(ctx, dir, node)
			})
		})
	}
	contacts.Wait()
	byAddress := map[string]bool{}
	for i, e := range nodes {
		byAddress[e.Address] = responded[i]
	}
	return byAddress
}

func (c *Collector) contact(ctx context.Context, client *admin.Client, e admin.Endpoint) (*admin.NodeConnection, error) {
	node, err := client.ConnectNode(e)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.ContactTimeout)
	defer cancel()
	if err = node.Ping(ctx); err == nil {
		return node, nil
	}
	node.Close()
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no response within %v", c.ContactTimeout)
	}
	if e.Controller {
		return nil, fmt.Errorf("cannot reach the controller listener of node %d at %s with this client's settings: %w", e.Node, e.Address, err)
	}
	return nil, fmt.Errorf("cannot reach broker %d at %s: %w", e.Node, e.Address, err)
}

// collectLocal collects a node through the socket in its data directory, which works while the node serves no clients.
func (c *Collector) collectLocal(ctx context.Context, dir, dataDir string) {
	node := web.NewSocketClient(dataDir)
	defer node.Close()
	first, cancel := context.WithTimeout(ctx, c.ContactTimeout)
	defer cancel()
	if err := node.Ping(first); err != nil {
		c.lack(dir, fmt.Errorf("cannot reach the node in %s: %w", dataDir, err))
		return
	}
	c.addJSON(dir+"source.json", map[string]string{"data": dataDir}, nil)
	c.collectItems(ctx, dir, node)
}

func (c *Collector) collectItems(ctx context.Context, dir string, node diagnoser) {
	c.slots <- struct{}{} // all holders return when ctx ends
	defer func() { <-c.slots }()
	for _, file := range items {
		q := extension.DiagnosticsQuery{Item: file.item}
		if file.item == extension.CPUProfile {
			if q.DurationMs = c.CPUTime.Milliseconds(); q.DurationMs == 0 {
				continue
			}
		}
		if item, err := node.Diagnose(ctx, q); err != nil {
			c.lack(dir+file.name, err)
		} else {
			c.addCompressed(dir+file.name, item, file.copy)
		}
	}
}
