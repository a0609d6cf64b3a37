//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
)

const clusterID = "MkU3OEVBNTcwNTJENDM2Qg"

type cluster struct{ nodes []*node }

type node struct {
	broker, http string
	logDir       string // on a tmpfs of its own
	process      *exec.Cmd
}

// startCluster starts three combined nodes that share a folder as their tier, and waits until they are ready. The
// metadata logs are on the normal disk, because a node exits if it cannot write its metadata log.
func startCluster(ctx context.Context, gregor, work string) (*cluster, error) {
	c := &cluster{}
	for id := 1; id <= 3; id++ {
		dir := filepath.Join(work, strconv.Itoa(id))
		n := &node{broker: fmt.Sprintf("127.0.0.%d:9092", id), http: fmt.Sprintf("127.0.0.%d:9644", id), logDir: filepath.Join(dir, "logs")}
		if err := os.MkdirAll(n.logDir, 0o755); err != nil {
			return nil, err
		}
		if err := syscall.Mount("tmpfs", n.logDir, "tmpfs", 0, "size=256m"); err != nil {
			return nil, fmt.Errorf("mounting %s: %w", n.logDir, err)
		}
		args := []string{"serve", "--node-id", strconv.Itoa(id), "--cluster-id", clusterID, "--data", n.logDir, "--http", n.http}
		for _, setting := range []string{
			"process.roles=broker,controller",
			fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://127.0.0.%d:9093", n.broker, id),
			"controller.listener.names=CONTROLLER",
			"controller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.2:9093,3@127.0.0.3:9093",
			"metadata.log.dir=" + filepath.Join(dir, "metadata"),
			"offsets.topic.num.partitions=3",
			"transaction.state.log.num.partitions=3",
			"group.initial.rebalance.delay.ms=0",
			"gregor.tier=file://" + filepath.Join(work, "tier"),
			"rlmm.config.remote.log.metadata.topic.num.partitions=3",
			// Records are uploaded and leave the local disk within seconds.
			"gregor.tier.upload.lag.max.ms=500",
			"log.initial.task.delay.ms=0",
			"log.retention.check.interval.ms=500",
		} {
			args = append(args, "--set", setting)
		}
		var err error
		if n.process, err = start(ctx, gregor, args...); err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, n)
	}
	for _, n := range c.nodes {
		if out, err := exec.CommandContext(ctx, gregor, "health", "--http", n.http, "--wait", "--timeout", "1m").CombinedOutput(); err != nil {
			return nil, fmt.Errorf("the node at %s did not start: %s", n.broker, out)
		}
	}
	return c, nil
}

func (c *cluster) httpAddresses() (addresses []string) {
	for _, n := range c.nodes {
		addresses = append(addresses, n.http)
	}
	return addresses
}

// stop sends the signal and waits for the process to end.
func (n *node) stop(signal syscall.Signal) {
	_ = n.process.Process.Signal(signal)
	_ = n.process.Wait()
}

// fillDisk creates a file that leaves 8 MiB free, which is less than the broker's reserve, and returns its path.
func (n *node) fillDisk() (string, error) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(n.logDir, &fs); err != nil {
		return "", err
	}
	f, err := os.Create(filepath.Join(n.logDir, "filler"))
	if err != nil {
		return "", err
	}
	defer f.Close()
	return f.Name(), syscall.Fallocate(int(f.Fd()), 0, 0, int64(fs.Bavail)*fs.Bsize-8<<20)
}
