package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

func logDirsCommand() *cobra.Command {
	f := newAdminFamily("log-dirs", "Show the disk usage of log directories, and move replicas between them")
	var nodes []int32
	var selected []admin.Selection
	f.add(&cobra.Command{
		Use: "list [NODE...]", Short: "Show the status, size and free space of each log directory", Args: nodeIDs(&nodes),
		Example: "  gregor log-dirs list",
	}, show(render.LogDirs, func(c *call) ([]admin.LogDir, error) { return c.client.ListLogDirs(c.ctx, nodes...) }))
	f.add(&cobra.Command{
		Use: "describe [TOPIC[:PARTITION,...]...]", Short: "Show the log directory and the size of each replica", Args: selections(0, &selected),
		Long: `Show the log directory and the size of each replica. A future log is the copy that a running move is writing,
and its lag is the number of offsets that remain to be copied.`,
		Example: "  gregor log-dirs describe orders\n  gregor log-dirs describe --node 1",
	}, show(render.Replicas, func(c *call) ([]admin.Replica, error) {
		return c.client.DescribeReplicas(c.ctx, nodes, selected...)
	})).Flags().Int32SliceVar(&nodes, "node", nil, "show only the replicas on the brokers with these `ids`")
	addLogDirsMove(f)
	return f.Command
}

func addLogDirsMove(f *adminFamily) {
	var o admin.DirMoveOptions
	var node []int32
	var throttle uint64
	cmd := f.add(&cobra.Command{
		Use: "move NODE [TOPIC[:PARTITION,...]...]", Short: "Move replicas to another log directory of the same broker",
		Long: `Move replicas to another log directory of the same broker while they are in use, and wait for the moves.

Name the partitions and --to, or empty a directory with --from. Without --to, the replicas are spread by free
space over the other directories that are not cordoned. To cancel a move, move the replica to where it is.`,
		Example: "  gregor log-dirs move 1 orders:0 --to /disk2/gregor\n  gregor log-dirs move 1 --from /disk1/gregor --throttle 50MB",
		Args: cobra.MatchAll(cobra.MinimumNArgs(1), selections(1, &o.Partitions), func(cmd *cobra.Command, args []string) error {
			if err := nodeIDs(&node)(cmd, args[:1]); err != nil {
				return err
			}
			o.Broker = node[0]
			if o.From == "" && (o.To == "" || len(o.Partitions) == 0) {
				return errors.New("nothing to move: name partitions and give --to, or give --from")
			}
			return nil
		}),
	}, plannedChange[*admin.DirMovePlan]{
		plan: func(c *call) (*admin.DirMovePlan, error) {
			plan, err := c.client.PlanDirMoves(c.ctx, o)
			if err == nil {
				err = c.client.PlanDirThrottle(c.ctx, plan, throttle)
			}
			if err != nil {
				return nil, err
			}
			return plan, nil
		},
		apply: func(c *call, plan *admin.DirMovePlan) error {
			if len(plan.Moves) == 0 {
				return nil
			}
			err := c.client.MoveReplicas(c.ctx, plan, c.moving(throttle))
			if c.ctx.Err() != nil && err != nil {
				c.notice("moves that have started keep running; `gregor log-dirs describe` shows them")
			}
			return err
		},
		planText: render.DirMovePlan, doneText: render.MovedReplicas,
		empty: func(plan *admin.DirMovePlan) bool { return len(plan.Moves) == 0 },
	}.run)
	cmd.Flags().StringVar(&o.From, "from", "", "move only the replicas in this log `directory`")
	cmd.Flags().StringVar(&o.To, "to", "", "log `directory` to move the replicas to")
	addThrottleFlag(cmd, &throttle, "the broker's copying between its directories")
	addChangeFlags(cmd)
}
