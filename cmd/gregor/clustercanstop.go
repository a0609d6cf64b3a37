package main

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// canStopInterval is the time between the checks of --wait.
const canStopInterval = time.Second

func addCanStop(f *adminFamily) {
	var nodes []int32
	var wait bool
	cmd := f.add(&cobra.Command{
		Use: "can-stop NODE...", Short: "Check whether nodes can be stopped now without an outage",
		Long: `Check whether nodes can be stopped now, for a rolling restart or for maintenance. They can if the quorum
keeps a majority without them, and each of their partitions keeps min.insync.replicas replicas in sync. A broker
counts only if it responds at its advertised address.

An outage that every stop of a node causes, such as that of a partition with one replica, is only a warning.
The check takes no lock, so finish one restart before you check the next.`,
		Example: "  gregor cluster can-stop 1\n  gregor cluster can-stop 2 --wait --timeout 10m",
		Args:    cobra.MatchAll(cobra.MinimumNArgs(1), nodeIDs(&nodes)),
	}, func(c *call) error {
		check, err := c.client.CanStop(c.ctx, nodes...)
		for last := ""; wait && (err == nil && !check.CanStop || admin.Unanswered(err) && !admin.Denied(err)); {
			if err == nil && strings.Join(check.Reasons, "; ") != last {
				last = strings.Join(check.Reasons, "; ")
				c.progress("waiting: " + last)
			}
			if err := backoff.Sleep(c.ctx, canStopInterval); err != nil {
				return err
			}
			check, err = c.client.CanStop(c.ctx, nodes...)
		}
		if err != nil {
			return err
		}
		if err := write(c, render.StopCheck, check); err != nil || check.CanStop {
			return err
		}
		return finding("a stop would cause an outage now")
	})
	cmd.Flags().BoolVar(&wait, "wait", false, "repeat the check until it succeeds, for up to --timeout")
	setExitPolicy(cmd, oneIfFound, "0 if the nodes can be stopped, 1 if not now, 2 if the check could not be carried out or --wait has timed out.")
}
