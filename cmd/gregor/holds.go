package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/hold"
)

func holdsCommand() *cobra.Command {
	family := &cobra.Command{Use: "holds", Short: "List the open losses of a cluster, and accept them"}
	list := &cobra.Command{
		Use: "list", Short: "Show each open loss, what it blocks, and what accepting it costs", Args: cobra.NoArgs,
		Long: `Show each open loss, what it blocks, and what accepting it costs.

A hold ends by itself when the data is back, or when the topic's retention would have deleted it.`,
		Example: "  gregor holds list",
	}
	var all bool
	accept := &cobra.Command{
		Use: "accept {ID... | --all}", Short: "Give up lost data, so that the cluster continues without it",
		Long: `Give up lost data, so that the cluster continues without it. This cannot be undone, and needs Alter on the
cluster. Without --execute the command only shows what it would accept.`,
		Example: "  gregor holds accept --all\n  gregor holds accept 3f9c1a7e52d0 --execute",
		Args: func(_ *cobra.Command, args []string) error {
			if all == (len(args) > 0) {
				return errors.New("name the holds to accept, or give --all")
			}
			return nil
		},
	}
	accept.Flags().BoolVar(&all, "all", false, "accept every hold")
	addExecuteFlags("accept the holds", accept)
	family.AddCommand(
		adminCommand(list, show(render.Holds, func(c *call) ([]hold.Hold, error) { return c.client.ListHolds(c.ctx) })),
		adminCommand(accept, acceptHolds))
	return family
}

// acceptHolds accepts the named holds, or else all. Brokers that cannot be asked do not matter if all named holds are found.
func acceptHolds(c *call) error {
	list, unknown := c.client.ListHolds(c.ctx)
	if list == nil {
		return unknown
	}
	if len(c.args) > 0 {
		selected, err := admin.SelectHolds(list, c.args)
		if err != nil {
			return errors.Join(err, unknown)
		}
		list, unknown = selected, nil
	}
	if unknown != nil {
		return fmt.Errorf("%w; nothing is accepted, because such a broker may have the data; start it, or name the holds from gregor holds list", unknown)
	}
	if len(list) == 0 {
		return write(c, render.Holds, list)
	}
	if ok, err := approvePlan(c, render.Holds, list); !ok {
		return err
	}
	c.unlimited("the holds to end")
	accepted, err := c.client.AcceptHolds(c.ctx, list)
	return errors.Join(write(c, render.AcceptedHolds, accepted), err)
}
