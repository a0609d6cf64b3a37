//go:build linux

// Command monitoring checks the dashboard and the alert rules with a real Prometheus that scrapes a busy cluster of three
// gregor processes. It fills a disk and stops nodes, and waits for the matching alerts.
//
//	monitoring GREGOR DEPLOY_DIR WORK_DIR
//
// It mounts a tmpfs for each node and uses fixed ports, so run it in its own mount and network namespaces. The rules are
// used as they are shipped, except that every "for" is shortened to one second. Their unit tests cover the durations.
package main

import (
	"context"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: monitoring GREGOR DEPLOY_DIR WORK_DIR")
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		fmt.Println("FAIL monitoring:", err)
		os.Exit(1)
	}
}

func run(gregor, deploy, work string) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if err := os.RemoveAll(work); err != nil {
		return err
	}
	panels, err := readPanels(filepath.Join(deploy, "dashboard.json"))
	if err != nil {
		return err
	}
	if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		return fmt.Errorf("ip link set lo up: %w: %s", err, out)
	}
	c, err := startCluster(ctx, gregor, work)
	if err != nil {
		return err
	}
	p, err := startPrometheus(ctx, filepath.Join(deploy, "alerts.yaml"), work, c.httpAddresses())
	if err != nil {
		return err
	}
	stopLoad, err := startLoad(ctx, c.nodes[0].broker)
	if err != nil {
		return err
	}
	defer stopLoad()

	for _, panel := range panels {
		report("the panel "+panel.Title+" has data", eventually(func() error { return panel.hasData(p) }))
	}
	// firing waits until the alerts that fire include all of want, and nothing else but those of allowed.
	firing := func(name string, want []string, allowed ...string) {
		report(name, eventually(func() error {
			got, err := p.firing()
			if err != nil {
				return err
			}
			for _, a := range allowed {
				delete(got, a)
			}
			if names := slices.Sorted(maps.Keys(got)); !slices.Equal(names, slices.Sorted(slices.Values(want))) {
				return fmt.Errorf("firing: %v, want %v", got, want)
			}
			return nil
		}))
	}
	firing("no alert fires for a healthy cluster", nil)

	filler, err := c.nodes[2].fillDisk()
	if err != nil {
		return err
	}
	firing("alerts fire for a full disk", []string{"GregorDiskFull", "GregorDiskAlmostFull", "GregorNodeNotReady", "GregorUnderReplicatedPartitions"},
		"GregorOfflineReplicas")
	if err := os.Remove(filler); err != nil {
		return err
	}
	firing("they end when the disk has space again", nil)
	stopLoad()

	c.nodes[2].stop(syscall.SIGTERM)
	firing("alerts fire for under-replicated partitions", []string{"GregorNodeDown", "GregorBrokerFenced", "GregorUnderReplicatedPartitions"})
	c.nodes[1].stop(syscall.SIGKILL)
	firing("alerts fire for a lost quorum", []string{"GregorNodeDown", "GregorQuorumLost", "GregorNodeNotReady"},
		"GregorUnderReplicatedPartitions", "GregorUnderMinISR",
		"GregorTierMetadataFailing", "GregorTierPartitionsFailing") // if __remote_log_metadata has been unavailable for 30 seconds
	c.nodes[0].stop(syscall.SIGKILL)
	firing("alerts fire when all nodes are down", []string{"GregorNodeDown", "GregorClusterDown"})
	return nil
}

func report(name string, err error) {
	if err != nil {
		fmt.Printf("FAIL %s: %v\n", name, err)
	} else {
		fmt.Println("ok  ", name)
	}
}

// eventually calls f until it succeeds, for at most a minute, and returns its last error.
func eventually(f func() error) error {
	for end := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		if err := f(); err == nil || time.Now().After(end) {
			return err
		}
	}
}

// start starts a process that writes to standard error, and that is killed when ctx or this process ends.
func start(ctx context.Context, name string, args ...string) (*exec.Cmd, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd, cmd.Start()
}
