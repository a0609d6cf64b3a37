//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/bench/internal/memgroup"
	"github.com/gregor-kafka/gregor/internal/client/testcluster"
)

// patience is how long a startup, or one record of the witness, may take.
const patience = 3 * time.Minute

// A cluster is a set of nodes with default settings.
type cluster struct {
	o       *options
	dir     string
	nodes   []*node
	release func() // frees the ports
}

type node struct {
	address, log string
	command      []string
	group        memgroup.Group
	process      *os.Process
	exited       chan struct{}
	peakKiB      atomic.Int64
}

// newCluster prepares the nodes. In a setting, {dir} stands for a directory that they share.
func newCluster(o *options, settings []string) (_ *cluster, err error) {
	c := &cluster{o: o}
	free, release, err := testcluster.ReserveAddresses(2 * o.nodes)
	if err != nil {
		return nil, err
	}
	c.release = release
	if c.dir, err = os.MkdirTemp("", "gregor-flood"); err != nil {
		return nil, err
	}
	controllers := free[o.nodes:]
	for i, address := range free[:o.nodes] {
		own := []string{fmt.Sprint("node.id=", i+1), fmt.Sprintf("log.dirs=%s/%d", c.dir, i+1), "listeners=PLAINTEXT://" + address}
		if o.nodes > 1 {
			own[2] += ",CONTROLLER://" + controllers[i]
			own = append(own, "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
				"controller.quorum.bootstrap.servers="+strings.Join(controllers, ","))
		}
		n := &node{address: address, log: filepath.Join(c.dir, fmt.Sprint(i+1, ".log")), command: []string{o.gregor, "serve"}}
		for _, setting := range append(own, settings...) {
			n.command = append(n.command, "--set", strings.ReplaceAll(setting, "{dir}", c.dir))
		}
		if n.group, err = memgroup.New("", int64(o.limitMiB)<<20); err != nil {
			return nil, errors.Join(err, c.remove())
		}
		c.nodes = append(c.nodes, n)
	}
	return c, nil
}

func (c *cluster) addresses() (list []string) {
	for _, n := range c.nodes {
		list = append(list, n.address)
	}
	return list
}

// start returns when every node serves clients.
func (c *cluster) start(ctx context.Context) error {
	for _, n := range c.nodes {
		if err := n.start(); err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		err := await(ctx, "the startup", func() (bool, error) {
			_, err := c.command(ctx, n, "topics", "list", "--timeout", "2s")
			return err == nil, c.checkAlive()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (n *node) start() error {
	log, err := os.OpenFile(n.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	command := n.group.Wrap(n.command)
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	n.process, n.exited = cmd.Process, exited
	n.peakKiB.Store(0)
	go n.sample(cmd.Process.Pid, exited)
	go func() {
		_ = cmd.Wait() // a node only ever exits by a signal or a failure
		close(exited)
	}()
	return nil
}

// command runs one of gregor's commands against a node.
func (c *cluster) command(ctx context.Context, n *node, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, c.o.gregor, append(args, "--broker", n.address)...).CombinedOutput()
	return string(out), err
}

func (c *cluster) checkAlive() error {
	for i, n := range c.nodes {
		select {
		case <-n.exited:
			return fmt.Errorf("node %d has exited (killed for lack of memory: %v); -keep keeps its log", i+1, n.group.Killed())
		default:
		}
	}
	return nil
}

// sample records the highest anonymous memory of a process until it exits. The kernel's own maximum includes the pages of
// the binary, which it can reclaim.
func (n *node) sample(pid int, exited <-chan struct{}) {
	for {
		select {
		case <-exited:
			return
		case <-time.After(20 * time.Millisecond):
		}
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // absent if the node has exited
		_, rest, _ := strings.Cut(string(status), "RssAnon:")
		var kiB int64
		if _, err := fmt.Sscan(rest, &kiB); err == nil && kiB > n.peakKiB.Load() {
			n.peakKiB.Store(kiB)
		}
	}
}

// peakMiB returns the highest anonymous memory of any node since its last startup.
func (c *cluster) peakMiB() (peak int64) {
	for _, n := range c.nodes {
		peak = max(peak, n.peakKiB.Load()>>10)
	}
	return peak
}

// cpuTime returns the CPU time that the running nodes have used.
func (c *cluster) cpuTime() (total time.Duration) {
	for _, n := range c.nodes {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.process.Pid)) // absent if the node has exited
		const userField, tick = 13, 10 * time.Millisecond
		fields := strings.Fields(string(stat))
		var user, system time.Duration
		if len(fields) > userField+1 {
			_, _ = fmt.Sscan(fields[userField]+" "+fields[userField+1], &user, &system)
		}
		total += (user + system) * tick
	}
	return total
}

func (c *cluster) kill() {
	for _, n := range c.nodes {
		if n.process != nil {
			_ = n.process.Kill() // it may have exited
			<-n.exited
		}
	}
}

func (c *cluster) remove() (err error) {
	c.kill()
	c.release()
	for _, n := range c.nodes {
		err = errors.Join(err, n.group.Remove())
	}
	if c.o.keep {
		fmt.Println("  kept", c.dir)
		return err
	}
	return errors.Join(err, os.RemoveAll(c.dir))
}

// await calls check until it is done or fails.
func await(ctx context.Context, what string, check func() (done bool, _ error)) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if done, err := check(); done || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w", what, ctx.Err())
		case <-time.After(100 * time.Millisecond):
		}
	}
}
