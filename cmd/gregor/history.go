package main

import (
	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

// historyShown is the number of changes that gregor history prints without --all.
const historyShown = 100

func historyCommand() *cobra.Command {
	var topic, group, principal string
	var all bool
	cmd := adminCommand(&cobra.Command{
		Use: "history", Short: "Show who has changed topics, groups, users and settings", Args: cobra.NoArgs,
		Long: `Show the latest changes in the cluster, oldest first: who has made each, from where, and the old and the new value.
Secrets are never recorded. Every broker has the same history, which keeps about the last 6,500 changes.

The command needs Describe on the cluster, and leaves out what its user may not describe. -o json adds the client IDs.`,
		Example: `  gregor history
  gregor history --topic orders
  gregor history --principal alice --all`,
	}, show(render.History, func(c *call) (*admin.History, error) {
		h, err := c.client.History(c.ctx, topic, group, principal)
		if err == nil && !all {
			h.KeepLast(historyShown)
		}
		return h, err
	}))
	f := cmd.Flags()
	f.StringVarP(&topic, "topic", "t", "", "show only the changes of this `topic`, its ACLs and its offsets")
	f.StringVarP(&group, "group", "g", "", "show only the changes of this `group` and its ACLs")
	f.StringVar(&principal, "principal", "", "show only the changes that this `user` has made, or that concern it")
	f.BoolVar(&all, "all", false, "show all changes instead of the last 100")
	beforeRun(cmd, func() error { return rejectEmptyFlags(cmd, "topic", "group", "principal") })
	return cmd
}
