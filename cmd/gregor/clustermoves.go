package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

// addMoveCommands adds the commands for moves that are running, whichever command or tool has started them.
func addMoveCommands(f *adminFamily) {
	f.add(&cobra.Command{
		Use: "moves", Short: "List the running reassignments, moves between log directories, and throttles", Args: cobra.NoArgs,
		Example: "  gregor cluster moves",
	}, listMoves)
	var selected []admin.Selection
	addChangeFlags(f.add(&cobra.Command{
		Use: "cancel [TOPIC[:PARTITION,...]...]", Short: "Cancel running reassignments, so that their partitions stay where they were",
		Long: `Cancel the running reassignments of the given topics or partitions, or all of them. The new replicas are
removed, also from brokers that are offline. Partitions that have completed their move stay where they are.
The controller refuses to cancel a move if only its new replicas are in sync.

Cancelling a move off a drained broker also ends its drain. Moves between log directories continue; "gregor
log-dirs move" cancels those.`,
		Args:    selections(0, &selected),
		Example: "  gregor cluster cancel\n  gregor cluster cancel orders:0,1 --dry-run",
	}, plannedChange[*admin.Cancellation]{
		plan:     func(c *call) (*admin.Cancellation, error) { return c.client.PlanCancellation(c.ctx, selected...) },
		apply:    func(c *call, plan *admin.Cancellation) error { return c.client.CancelReassignments(c.ctx, plan) },
		planText: render.CancellationPlan,
		doneText: render.Cancelled,
		empty:    func(plan *admin.Cancellation) bool { return len(plan.Moves) == 0 },
		partial:  true,
	}.run))
}

func listMoves(c *call) error {
	m, incomplete, err := c.client.DescribeMoves(c.ctx)
	if err != nil {
		return err
	}
	err = errors.Join(write(c, render.Moves, m), incomplete)
	if err == nil && len(m.Reassignments)+len(m.DirMoves) == 0 {
		return c.say("no move is running")
	}
	return err
}
