package main

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

const errUnhealthy = finding("the cluster is not healthy")

func clusterCommand() *cobra.Command {
	f := newAdminFamily("cluster", "Check cluster health, reassign partitions, elect leaders, and add and remove nodes")
	f.Long = f.Short + ".\n\nExcept for repair, these commands work with gregor and Apache Kafka clusters."
	f.add(&cobra.Command{
		Use: "describe", Short: "Show each node with its quorum role, replicas and leaders, and what self-repair is doing", Args: cobra.NoArgs,
		Example: "  gregor cluster describe --broker broker1.example:9092",
	}, show(render.Cluster, func(c *call) (*admin.Cluster, error) { return c.client.DescribeCluster(c.ctx) }))
	var probe probeFlags
	health := f.add(&cobra.Command{
		Use: "health", Short: "Report under-replicated and offline partitions, offline brokers and failed disks", Args: cobra.NoArgs,
		Long: `Report what is wrong with the cluster, causes first: no active controller, lagging voters, nodes that have
stopped, do not respond or have lost contact with the cluster, storage and tiered storage failures, certificates that
could not be reloaded, offline brokers, and partitions that are offline, unavailable or under-replicated.
Each problem comes with a remedy. A replica that a reassignment is still adding is not a problem.

Lines that start with "warning:" name settings that put data at risk. They do not affect the exit code.

` + probeHelp,
		Example: "  gregor cluster health\n  gregor cluster health --probe",
	}, probe.checkHealth)
	probe.addTo(health)
	setExitPolicy(health, oneIfFound, "0 if the cluster is healthy, 1 if it is not, 2 if the check could not be carried out.")
	addCanStop(f)
	addReassignCommands(f)
	addMoveCommands(f)
	f.AddCommand(repairCommand(), recoverCommand())
	addElectLeaders(f)
	addVoterCommands(f)
	addUnregister(f)
	return f.Command
}

func checkHealth(c *call) error {
	h, err := c.client.Health(c.ctx)
	if err != nil {
		return err
	}
	defer c.advise(h.Advice)
	if err := write(c, render.Health, h); err != nil || h.Healthy() {
		return err
	}
	return errUnhealthy
}

const (
	reassignmentTraffic  = "the reassignment traffic that each broker sends and fetches"
	executeMoves         = "apply the plan and wait until it completes, instead of only printing it"
	reassignmentsDone    = "all reassignments are complete"
	reassignmentsRunning = "reassignments that have started keep running; run `gregor cluster finish --keep-throttles` to wait for them, or `gregor cluster cancel` to undo them"
)

func addReassignCommands(f *adminFamily) {
	var o reassignFlags
	var leaving []int32
	rebalance := f.add(&cobra.Command{
		Use: "rebalance", Short: "Spread replicas, bytes and preferred leaders evenly over all brokers", Args: cobra.NoArgs,
		Long: `Reassign partitions so that all brokers have about the same number of replicas, bytes and preferred
leaders, and each partition spans as many racks as it can. The plan copies little more than it must, gives
no replica to a cordoned broker, and respects free space. It shows what changes on each broker.`,
		Example: "  gregor cluster rebalance\n  gregor cluster rebalance --execute --throttle 50MB",
	}, o.apply(func(c *call) (*admin.ReassignmentPlan, error) { return c.client.PlanRebalance(c.ctx) }))
	drain := f.add(&cobra.Command{
		Use: "drain NODE...", Short: "Move all replicas off the given brokers, even if they are offline",
		Long: `Move all replicas off the given brokers, even if they are offline.

From then on, new topics, rebalances and self-repair give them no replicas, unless a new topic needs more brokers
than the others. That ends with "gregor cluster undrain", "unregister" or a "cancel" of the moves. A rebalance
also fills a drained broker again if it has restarted and is empty.`,
		Args:    cobra.MatchAll(cobra.MinimumNArgs(1), nodeIDs(&leaving)),
		Example: "  gregor cluster drain 3\n  gregor cluster drain 3 --execute --throttle 50MB",
	}, o.apply(func(c *call) (*admin.ReassignmentPlan, error) { return c.client.PlanDrain(c.ctx, leaving...) }))
	for _, sub := range []*cobra.Command{rebalance, drain} {
		addExecuteFlags(executeMoves, sub)
		addThrottleFlag(sub, &o.throttle, reassignmentTraffic)
	}
	var returning []int32
	addChangeFlags(f.add(&cobra.Command{
		Use: "undrain NODE...", Short: "Let drained brokers get new replicas again",
		Args:    cobra.MatchAll(cobra.MinimumNArgs(1), nodeIDs(&returning)),
		Example: "  gregor cluster undrain 3",
	}, destructive(render.Changes, func(c *call) ([]admin.Change, error) { return c.client.PlanUndrain(c.ctx, returning...) }, func(c *call) error {
		if err := c.client.Undrain(c.ctx, returning...); err != nil {
			return err
		}
		return c.done("the brokers get new replicas again; `gregor cluster rebalance` moves existing ones to them")
	})))
	var keepThrottles bool
	preview := func(c *call) ([]admin.Change, error) {
		if keepThrottles {
			return []admin.Change{}, nil
		}
		return c.client.PreviewFinishReassignments(c.ctx)
	}
	finish := f.add(&cobra.Command{
		Use: "finish", Short: "Wait for running reassignments, then remove all replication throttles", Args: cobra.NoArgs,
		Long: `Wait for all running partition reassignments, elect the preferred leaders, and remove the replication
throttles of all topics and brokers, including those that you have set yourself.

To keep your own throttles, pass --keep-throttles. gregor's controller ends the throttle of an interrupted
command by itself. On Apache Kafka, run the commands that the interrupted one has printed.`,
		Example: "  gregor cluster finish\n  gregor cluster finish --keep-throttles",
	}, destructive(render.Changes, preview, func(c *call) error {
		complete := c.client.FinishReassignments
		if keepThrottles {
			complete = c.client.AwaitReassignments
		}
		if err := complete(c.ctx, c.moving(0)); err != nil {
			return err
		}
		return c.done(reassignmentsDone)
	}))
	finish.Flags().BoolVar(&keepThrottles, "keep-throttles", false, "wait and elect the leaders, but remove no throttle")
	addChangeFlags(finish)
}

type reassignFlags struct {
	throttle uint64
}

// apply returns the action that prints a reassignment plan and, with --execute, carries it out.
func (o *reassignFlags) apply(makePlan func(*call) (*admin.ReassignmentPlan, error)) action {
	return func(c *call) error {
		plan, err := makePlan(c)
		if err == nil {
			err = c.client.PlanReassignThrottle(c.ctx, plan, o.throttle)
		}
		if err != nil {
			return err
		}
		if len(plan.Moves) == 0 && isSet(c.cmd, "execute") {
			if err := c.client.MarkDrained(c.ctx, plan, admin.ReassignOptions{Notice: c.notice}); err != nil {
				return err
			}
		}
		if len(plan.Moves) == 0 {
			return write(c, render.ReassignmentPlan, plan)
		}
		if ok, err := approvePlan(c, render.ReassignmentPlan, plan); !ok {
			return err
		}
		if err := write(c, render.ReassignmentPlan, plan); err != nil {
			return err
		}
		if err := c.client.Reassign(c.ctx, plan, c.moving(o.throttle)); err != nil {
			c.notice(reassignmentsRunning)
			return err
		}
		return c.say(reassignmentsDone)
	}
}

// nodeIDs returns an argument check that parses all arguments as node IDs and appends them to ids.
func nodeIDs(ids *[]int32) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		for _, arg := range args {
			id, err := strconv.ParseUint(arg, 10, 31)
			if err != nil {
				return fmt.Errorf("%q: want a node id", arg)
			}
			*ids = append(*ids, int32(id))
		}
		return nil
	}
}
