package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

const probeHelp = `With --probe, the command also uses each broker as a client does. At the broker's advertised address, it
connects, authenticates, creates a topic, produces, fetches, finds a coordinator, commits, and deletes the
topic. It names the step and the address that fail. The topics and groups are named __gregor_probe_*. The
probe needs Create, Delete, Read, Write and DescribeConfigs on those topics, and Read and Delete on those groups.`

// probeFlags are the flags of gregor cluster health --probe.
type probeFlags struct {
	enabled bool
	timeout time.Duration
}

func (o *probeFlags) addTo(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.enabled, "probe", false, "also write, read and commit through every broker, on temporary topics")
	cmd.Flags().DurationVar(&o.timeout, "probe-timeout", admin.DefaultProbeTimeout, "how long each broker may take for all steps of --probe")
	beforeRun(cmd, func() error {
		switch {
		case cmd.Flags().Changed("probe-timeout") && !o.enabled:
			return errors.New("--probe-timeout has no effect without --probe")
		case o.timeout <= 0 || o.timeout > admin.ProbeTimeoutMax:
			return fmt.Errorf("--probe-timeout %v: want a positive duration of at most %v", o.timeout, admin.ProbeTimeoutMax)
		}
		return nil
	})
}

// probes reports whether a command runs with --probe, which reports each advertised address that fails.
func probes(cmd *cobra.Command) bool {
	enabled, _ := cmd.Flags().GetBool("probe") // false for commands without the flag
	return enabled
}

// checkHealth runs gregor cluster health, with or without the probe.
func (o *probeFlags) checkHealth(c *call) error {
	if !o.enabled {
		return checkHealth(c)
	}
	h, err := c.client.ProbeHealth(c.ctx, o.timeout)
	if err != nil {
		return err
	}
	defer c.advise(h.Advice)
	if err := write(c, render.ProbedHealth, h); err != nil || h.Healthy() {
		return err
	}
	if h.Inconclusive() {
		return errors.New("cannot probe the brokers, because this user lacks a permission")
	}
	return errUnhealthy
}
