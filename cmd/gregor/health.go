package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/web"
)

const (
	probeTimeout  = 5 * time.Second        // of one check
	probeInterval = 200 * time.Millisecond // between two checks with --wait
)

// A probe checks one node once.
type probe func(context.Context, admin.NodeCheck) (admin.NodeHealth, error)

func healthCommand() *cobra.Command {
	var brokers admin.Brokers
	var endpoint adminEndpoint
	var live, inSync, wait bool
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether one node is ready or alive, for probes and scripts",
		Long: `Check one broker or controller, for container probes and scripts. For the whole cluster, use
"gregor cluster health".

By default the node must be ready: it has finished its startup, is not fenced, has a controller, and has
no failed disk or offline replica. With --in-sync, all its replicas must also be in sync, which is the
condition for restarting the next node. With --live, it only has to respond.

Name the node by a Kafka listener (--broker), its HTTP listener (--http) or its data directory (--data).
Use one of the last two for --live, because a Kafka listener does not respond during a log recovery.
--broker also works with Apache Kafka, which does not report failed disks this way.`,
		Args: cobra.NoArgs,
		Example: `  gregor health
  gregor health --live --data /var/lib/gregor
  gregor health --in-sync --wait --timeout 10m --http broker1.example:8080`,
	}
	overHTTP := func() bool { return cmd.Flags().Changed("data") || cmd.Flags().Changed("http") }
	addOptionalBrokerFlags(cmd, &brokers, overHTTP)
	endpoint.addDataFlag(cmd, "")
	endpoint.addHTTPFlag(cmd)
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, probeTimeout)
	cmd.Flags().BoolVar(&live, "live", false, "check only that the node responds (liveness)")
	cmd.Flags().BoolVar(&inSync, "in-sync", false, "also require that all replicas on the node are in sync")
	cmd.Flags().BoolVar(&wait, "wait", false, "repeat the check until it succeeds; there is no time limit unless you set --timeout")
	cmd.MarkFlagsMutuallyExclusive("live", "in-sync")
	cmd.MarkFlagsMutuallyExclusive("broker", "data", "http")
	cmd.MarkFlagsMutuallyExclusive("profile", "data", "http")
	setExitPolicy(cmd, oneIfFound, "0 if the check succeeds, 1 if the node is not ready or does not respond, 2 for misuse or a failed authentication.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		check, run, node := admin.NodeReady, probe(brokers.CheckNode), "the node at "+brokers.Addresses[0]
		if live {
			check = admin.NodeLive
		} else if inSync {
			check = admin.NodeInSync
		}
		if overHTTP() {
			client, err := endpoint.client(cmd)
			if err != nil {
				return err
			}
			defer client.Close()
			run, node = httpProbe(client), endpoint.String()
		} else if len(brokers.Addresses) > 1 {
			return usagef("this command checks one node, but there are %d addresses: choose one with --broker, or run \"gregor cluster health\"", len(brokers.Addresses))
		}
		ctx, deadline := limit.start(cmd, "a response from "+node)
		if wait {
			deadline.unlimited(node + " to be " + checkWords(check))
			run = repeated(run)
		}
		h, err := run(ctx, check)
		_ = deadline.finish(nil) // a timeout is part of the result
		if err = errors.Join(err, cmd.Context().Err()); err != nil {
			return err
		}
		if err := render.Write(cmd.OutOrStdout(), chosen.format, h, nodeHealthText); err != nil || h.Healthy {
			return err
		}
		return reportedError{finding(node + " is not " + checkWords(check))}
	}
	return cmd
}

// httpProbe returns the probe that uses a node's HTTP API.
func httpProbe(client *web.Client) probe {
	paths := map[admin.NodeCheck]string{admin.NodeLive: web.LivePath, admin.NodeReady: web.ReadyPath, admin.NodeInSync: web.InSyncPath}
	return func(ctx context.Context, check admin.NodeCheck) (admin.NodeHealth, error) {
		h, err := client.Health(ctx, paths[check])
		if web.Unreachable(err) {
			return admin.UnreachableNode(check, err), nil
		}
		return admin.NodeHealthOf(check, h.State, h.Reasons), err
	}
}

// repeated returns a probe that repeats a check until it succeeds. If ctx ends first, the result is that of the last
// check that was not interrupted.
func repeated(once probe) probe {
	return func(ctx context.Context, check admin.NodeCheck) (last admin.NodeHealth, _ error) {
		for {
			within, cancel := context.WithTimeout(ctx, probeTimeout)
			h, err := once(within, check)
			cancel()
			if ctx.Err() != nil && last.State != "" && !h.Healthy {
				return last, nil
			}
			last = h
			if err != nil || h.Healthy || backoff.Sleep(ctx, probeInterval) != nil {
				return h, err
			}
		}
	}
}

func checkWords(check admin.NodeCheck) string {
	if check == admin.NodeInSync {
		return "ready and in sync"
	}
	return string(check)
}

func nodeHealthText(h admin.NodeHealth) string {
	var b strings.Builder
	if !h.Healthy {
		b.WriteString("not ")
	}
	b.WriteString(checkWords(h.Check))
	if h.State != admin.NodeRunning {
		fmt.Fprintf(&b, " (%s)", h.State)
	}
	b.WriteString("\n")
	for _, reason := range h.Reasons {
		fmt.Fprintf(&b, "  %s\n", reason)
	}
	return b.String()
}
