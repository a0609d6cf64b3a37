//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// checkBusyCluster puts load on three combined nodes that share a folder as their tier, and that mirror a topic of
// the healthy cluster. It checks that every panel has data, and then fills a disk and shuts a node down.
func (s *suite) checkBusyCluster(ctx context.Context, c *cluster) error {
	for _, n := range c.nodes {
		if err := n.mountSmallDisk(); err != nil {
			return err
		}
		n.settings = append(n.settings,
			"offsets.topic.num.partitions=3",
			"transaction.state.log.num.partitions=3",
			"group.initial.rebalance.delay.ms=0",
			"gregor.tier=file://"+filepath.Join(s.work, "tier"),
			"rlmm.config.remote.log.metadata.topic.num.partitions=3",
			// Records are uploaded and leave the local disk within seconds.
			"gregor.tier.upload.lag.max.ms=500",
			"log.initial.task.delay.ms=0",
			"log.retention.check.interval.ms=500",
		)
	}
	if err := startNodes(ctx, c.nodes); err != nil {
		return err
	}
	defer signalNodes(syscall.SIGKILL, c.nodes...)
	stopLoad, err := startLoad(ctx, c.nodes[0].address())
	if err != nil {
		return err
	}
	defer stopLoad()

	source, target := s.bystander.nodes[0], c.nodes[0]
	if err := errors.Join(source.command(ctx, "topics", "create", "copied"),
		target.command(ctx, "mirror", "create", "old", "--from", source.address(), "--topics", "copied")); err != nil {
		return err
	}

	for _, panel := range s.panels {
		report("the panel "+panel.Title+" has data", eventually(func() error { return panel.hasData(s.prometheus, c) }))
	}
	firing := func(name string, want []string) {
		report(name, steadily(func() error { return s.wantAlerts(c, want) }))
	}
	firing("no alert fires for a healthy cluster", nil)
	if err := target.command(ctx, "mirror", "delete", "old", "--delete-topics"); err != nil {
		return err
	}

	filler, err := c.nodes[2].fillDisk()
	if err != nil {
		return err
	}
	firing("one alert fires for a full disk", []string{"GregorDiskFull"})
	if err := os.Remove(filler); err != nil {
		return err
	}
	firing("it ends when the disk has space again", nil)
	stopLoad()

	signalNodes(syscall.SIGTERM, c.nodes[2])
	firing("one alert fires for a node that is down", []string{"GregorNodeDown"})
	signalNodes(syscall.SIGKILL, c.nodes[1])
	firing("one alert fires for a lost quorum", lostQuorumAlerts)
	signalNodes(syscall.SIGKILL, c.nodes[0])
	firing("one alert fires when all nodes are down", lostClusterAlerts)
	return nil
}
