package main

import (
	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
)

func repairCommand() *cobra.Command {
	f := newAdminFamily("repair", "Show, cancel and resume the work of self-repair")
	f.Long = f.Short + `.

With gregor.self.repair.enable=true, the active controller re-creates the replicas of a broker that has
been absent for gregor.self.repair.absence.ms, and moves replicas to a new broker or off a filling disk.
These commands need gregor's controllers. For corrupt files of a stopped broker, see "gregor repair" instead.`
	f.add(&cobra.Command{
		Use: "status", Short: "Show the current plan with its reason and progress, or why repair is waiting or blocked", Args: cobra.NoArgs,
		Example: "  gregor cluster repair status",
	}, show(render.RepairStatus, func(c *call) (*selfrepair.Status, error) { return c.client.RepairStatus(c.ctx) }))
	addChangeFlags(f.add(&cobra.Command{
		Use: "cancel", Short: "Stop the current plan, and remove its unfinished replicas and its throttles", Args: cobra.NoArgs,
		Long: `Stop the current plan, and remove its unfinished replicas and its throttles. Replicas that have moved stay
where they are. The same work does not start again until you resume it or its cause has ended. Work with
another cause still starts.`,
		Example: "  gregor cluster repair cancel",
	}, destructive(render.Changes, func(c *call) ([]admin.Change, error) { return c.client.PreviewCancelRepair(c.ctx) },
		show(render.RepairCancelled, func(c *call) (*admin.RepairChange, error) { return c.client.CancelRepair(c.ctx) }))))
	f.add(&cobra.Command{
		Use: "resume", Short: "Let cancelled work start again", Args: cobra.NoArgs,
		Example: "  gregor cluster repair resume",
	}, show(render.RepairResumed, func(c *call) (*admin.RepairChange, error) { return c.client.ResumeRepair(c.ctx) }))
	return f.Command
}
