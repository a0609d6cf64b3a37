package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func logDirsCommand() *cobra.Command {
	f := newAdminFamily("log-dirs", "Show the disk usage of log directories, and move replicas between them")
	var nodes []int32
	var selected []admin.Selection
	f.add(&cobra.Command{
		Use: "list [NODE...]", Short: "Show the status, size and free space of each log directory", Args: nodeIDs(&nodes),
		Long: `Show the status, size and free space of each log directory.

The status is online, cordoned (it gets no new replicas), slow, full, stalled (a write does not return), offline,
or unknown (the broker cannot read the size of its volume). A warning has the reason for the last five. Warnings
also name offline replicas, and the brokers whose directories are missing because they are offline.`,
		Example: "  gregor log-dirs list",
	}, show(render.LogDirs, func(c *call) ([]admin.LogDir, error) { return listLogDirs(c, nodes) }))
	f.add(&cobra.Command{
		Use: "describe [TOPIC[:PARTITION,...]...]", Short: "Show the log directory and the size of each replica", Args: selections(0, &selected),
		Long: `Show the log directory and the size of each replica. A future log is the copy that a running move is writing,
and its lag is the number of offsets that remain to be copied.`,
		Example: "  gregor log-dirs describe orders\n  gregor log-dirs describe --node 1",
	}, show(render.Replicas, func(c *call) ([]admin.Replica, error) {
		return c.client.DescribeReplicas(c.ctx, nodes, selected...)
	})).Flags().Int32SliceVar(&nodes, "node", nil, "show only the replicas on the brokers with these `ids`")
	addLogDirsMove(f)
	addLogDirsRebalance(f)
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
	}, dirMoves(&throttle, func(c *call) (*admin.DirMovePlan, error) { return c.client.PlanDirMoves(c.ctx, o) }).run)
	cmd.Flags().StringVar(&o.From, "from", "", "move only the replicas in this log `directory`")
	cmd.Flags().StringVar(&o.To, "to", "", "log `directory` to move the replicas to")
	addThrottleFlag(cmd, &throttle, dirTraffic)
	addChangeFlags(cmd)
}

const dirTraffic = "the broker's copying between its directories"

func addLogDirsRebalance(f *adminFamily) {
	var node []int32
	var throttle uint64
	moves := dirMoves(&throttle, func(c *call) (*admin.DirMovePlan, error) { return c.client.PlanDirRebalance(c.ctx, node[0]) })
	cmd := f.add(&cobra.Command{
		Use: "rebalance NODE", Short: "Spread the replicas of a broker over its log directories",
		Long: `Move replicas between the log directories of one broker, so that each has a share of the bytes in proportion to
the size of its disk. Run it after you have added a disk. Cordoned directories are left as they are.`,
		Example: "  gregor log-dirs rebalance 1\n  gregor log-dirs rebalance 1 --execute --throttle 50MB",
		Args:    cobra.MatchAll(cobra.ExactArgs(1), nodeIDs(&node)),
	}, func(c *call) error {
		if isSet(c.cmd, "execute") {
			return moves.run(c)
		}
		plan, err := moves.plan(c)
		if err == nil {
			_, err = approvePlan(c, moves.planText, plan)
		}
		return err
	})
	addThrottleFlag(cmd, &throttle, dirTraffic)
	addExecuteFlags(executeMoves, cmd)
}

// dirMoves returns the work of a command that moves replicas between log directories.
func dirMoves(throttle *uint64, makePlan func(*call) (*admin.DirMovePlan, error)) plannedChange[*admin.DirMovePlan] {
	return plannedChange[*admin.DirMovePlan]{
		plan: func(c *call) (*admin.DirMovePlan, error) {
			plan, err := makePlan(c)
			if err == nil {
				err = c.client.PlanDirThrottle(c.ctx, plan, *throttle)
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
			err := c.client.MoveReplicas(c.ctx, plan, c.moving(*throttle))
			if c.ctx.Err() != nil && err != nil {
				c.notice("moves that have started keep running; `gregor log-dirs describe` shows them")
			}
			return err
		},
		planText: render.DirMovePlan, doneText: render.MovedReplicas,
		empty: func(plan *admin.DirMovePlan) bool { return len(plan.Moves) == 0 },
	}
}

// listLogDirs returns the log directories, and warns of those that have problems or are missing.
func listLogDirs(c *call, nodes []int32) ([]admin.LogDir, error) {
	dirs, err := c.client.ListLogDirs(c.ctx, nodes...)
	for _, f := range admin.DirFindings(dirs) {
		fmt.Fprintln(c.cmd.ErrOrStderr(), "warning:", human.Printable(f.Message))
	}
	if len(nodes) == 0 && len(dirs) > 0 {
		offline, _ := c.client.OfflineBrokers(c.ctx) // the listing is useful without them
		for _, id := range offline {
			fmt.Fprintf(c.cmd.ErrOrStderr(), "warning: the log directories of broker %d are missing, because it is offline or fenced\n", id)
		}
	}
	return dirs, err
}
