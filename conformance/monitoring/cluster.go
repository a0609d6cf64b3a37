//go:build linux

package main

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// A layout is the number of nodes of each role. A single combined node has no controller listener, like a plain
// "gregor serve".
type layout struct{ combined, controllers, brokers int }

func (l layout) String() string {
	var parts []string
	for _, role := range []struct {
		count int
		name  string
	}{{l.combined, "combined"}, {l.controllers, "controller-only"}, {l.brokers, "broker-only"}} {
		if role.count > 0 {
			parts = append(parts, fmt.Sprint(role.count, " ", role.name))
		}
	}
	return strings.Join(parts, " + ")
}

// A cluster is a set of gregor processes.
type cluster struct {
	layout
	id    string
	nodes []*node // the voters come first
}

type node struct {
	id             int32
	voter, broker  bool
	host, dir      string
	gregor         string   // the binary
	args, settings []string // of the command
	process        *exec.Cmd
}

func (n *node) address() string { return n.host + ":9092" }

func (n *node) http() string { return n.host + ":9644" }

func (n *node) logDir() string { return filepath.Join(n.dir, "logs") }

// newCluster configures a cluster without starting it. Its nodes listen on 127.0.NUMBER.ID.
func newCluster(gregor, work string, number int, l layout) *cluster {
	c := &cluster{layout: l, id: base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "monitoring-%05d", number))}
	var voters []string
	for i := range l.combined + l.controllers + l.brokers {
		n := &node{id: int32(i + 1), voter: i < l.combined+l.controllers, gregor: gregor, host: fmt.Sprintf("127.0.%d.%d", number, i+1)}
		n.broker, n.dir = i < l.combined || !n.voter, filepath.Join(work, n.host)
		n.args = []string{"serve", "--node-id", strconv.Itoa(i + 1), "--cluster-id", c.id, "--data", n.logDir(), "--http", n.http()}
		if n.voter {
			voters = append(voters, fmt.Sprintf("%d@%s:9093", n.id, n.host))
		}
		c.nodes = append(c.nodes, n)
	}
	for _, n := range c.nodes {
		clients, controller := "PLAINTEXT://"+n.address(), "CONTROLLER://"+n.host+":9093"
		switch {
		case len(c.nodes) == 1:
			n.settings = []string{"listeners=" + clients}
			continue
		case !n.broker:
			n.settings = []string{"process.roles=controller", "listeners=" + controller}
		case !n.voter:
			n.settings = []string{"process.roles=broker", "listeners=" + clients}
		default:
			n.settings = []string{"process.roles=broker,controller", "listeners=" + clients + "," + controller}
		}
		n.settings = append(n.settings, "controller.listener.names=CONTROLLER", "controller.quorum.voters="+strings.Join(voters, ","))
	}
	return c
}

// where returns the nodes for which a condition holds.
func (c *cluster) where(holds func(*node) bool) []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !holds(n) })
}

func isVoter(n *node) bool { return n.voter }

func isBroker(n *node) bool { return n.broker }

// startNodes starts nodes concurrently, and waits until they are ready.
func startNodes(ctx context.Context, nodes []*node) (err error) {
	for _, n := range nodes {
		args := slices.Clone(n.args)
		for _, setting := range n.settings {
			args = append(args, "--set", setting)
		}
		if n.process, err = start(ctx, n.gregor, args...); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if out, err := exec.CommandContext(ctx, n.gregor, "health", "--http", n.http(), "--wait", "--timeout", "2m").CombinedOutput(); err != nil {
			return fmt.Errorf("the node at %s did not start: %s", n.host, out)
		}
	}
	return nil
}

// command runs a gregor command against the node.
func (n *node) command(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, n.gregor, append(args, "--broker", n.address())...).CombinedOutput(); err != nil {
		return fmt.Errorf("gregor %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// signalNodes sends a signal to all nodes at once. It waits for the processes if the signal ends them.
func signalNodes(signal syscall.Signal, nodes ...*node) {
	for _, n := range nodes {
		_ = n.process.Process.Signal(signal)
	}
	if signal == syscall.SIGSTOP || signal == syscall.SIGCONT {
		return
	}
	for _, n := range nodes {
		_ = n.process.Wait()
	}
}

// mountSmallDisk puts the log directory on a tmpfs of its own. The metadata log stays on the large file system, because a
// node exits if it cannot write it.
func (n *node) mountSmallDisk() error {
	if err := os.MkdirAll(n.logDir(), 0o755); err != nil {
		return err
	}
	if err := syscall.Mount("tmpfs", n.logDir(), "tmpfs", 0, "size=256m"); err != nil {
		return fmt.Errorf("mounting %s: %w", n.logDir(), err)
	}
	n.settings = append(n.settings, "metadata.log.dir="+filepath.Join(n.dir, "metadata"))
	return nil
}

// fillDisk creates a file that leaves 8 MiB free, which is less than the broker's reserve, and returns its path.
func (n *node) fillDisk() (string, error) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(n.logDir(), &fs); err != nil {
		return "", err
	}
	f, err := os.Create(filepath.Join(n.logDir(), "filler"))
	if err != nil {
		return "", err
	}
	defer f.Close()
	return f.Name(), syscall.Fallocate(int(f.Fd()), 0, 0, int64(fs.Bavail)*fs.Bsize-8<<20)
}
