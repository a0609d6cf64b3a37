package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

func addElectLeaders(f *adminFamily) {
	var selected []admin.Selection
	var unclean, all bool
	cmd := f.add(&cobra.Command{
		Use: "elect-leaders [TOPIC[:PARTITION,...]...]", Short: "Run preferred or unclean leader elections",
		Long: `Make the preferred replica, which is the first in the list, the leader of each named partition, or of all
partitions. The command fails for partitions whose preferred replica is offline or out of sync.

With --unclean, elect the online replica with the best log for each offline partition, even if it is out of
sync. The records that it lacks are no longer served. --dry-run shows each replica's last epoch and end offset,
and what its election would lose. Name the partitions, or give --all.`,
		Example: "  gregor cluster elect-leaders\n  gregor cluster elect-leaders orders:3 --unclean",
		Args: cobra.MatchAll(selections(0, &selected), func(_ *cobra.Command, args []string) error {
			switch {
			case all && len(args) > 0:
				return errors.New("--all cannot be combined with topic arguments")
			case unclean && !all && len(args) == 0:
				return errors.New("an unclean election can lose records: name the partitions, or give --all")
			}
			return nil
		}),
	}, plannedChange[*admin.ElectionPlan]{
		plan:     func(c *call) (*admin.ElectionPlan, error) { return c.client.PlanElections(c.ctx, unclean, selected...) },
		apply:    func(c *call, plan *admin.ElectionPlan) error { return c.client.ElectLeaders(c.ctx, plan) },
		planText: render.ElectionPlan, doneText: render.ElectedLeaders, partial: true,
		empty: func(plan *admin.ElectionPlan) bool { return len(plan.Elections) == 0 },
	}.run)
	cmd.Flags().BoolVar(&unclean, "unclean", false, "elect out-of-sync replicas for offline partitions, which loses records")
	cmd.Flags().BoolVar(&all, "all", false, "all partitions; the default without --unclean")
	addChangeFlags(cmd)
}

func addUnregister(f *adminFamily) {
	var node []int32
	var controller, force, wait bool
	cmd := f.add(&cobra.Command{
		Use: "unregister NODE", Short: "Remove the registration of a broker or controller that will not return",
		Long: `Remove the registration of a node that will not return. While it is registered, new replicas can be assigned
to it, and features that it lacks cannot be upgraded. Drain a broker and stop it first.`,
		Example: "  gregor cluster unregister 4\n  gregor cluster unregister 5 --controller",
		Args:    cobra.MatchAll(cobra.ExactArgs(1), nodeIDs(&node)),
	}, plannedChange[*admin.Unregistration]{
		plan: func(c *call) (*admin.Unregistration, error) {
			if controller {
				return c.client.PlanUnregisterController(c.ctx, node[0], force)
			}
			if wait {
				return c.client.AwaitUnregisterBroker(c.ctx, node[0])
			}
			return c.client.PlanUnregisterBroker(c.ctx, node[0], force)
		},
		apply:    func(c *call, plan *admin.Unregistration) error { return c.client.Unregister(c.ctx, plan) },
		planText: render.UnregistrationPlan, doneText: render.Unregistered,
	}.run)
	cmd.Flags().BoolVar(&controller, "controller", false, "unregister the node as a controller instead of as a broker; needs metadata.version 4.4")
	cmd.Flags().BoolVar(&force, "force", false, "even if the node is online, has replicas or is a voter")
	cmd.Flags().BoolVar(&wait, "wait", false, "if the broker is still online, wait until it is fenced, for up to --timeout")
	cmd.MarkFlagsMutuallyExclusive("wait", "force")
	cmd.MarkFlagsMutuallyExclusive("wait", "controller")
	addChangeFlags(cmd)
}

func addVoterCommands(f *adminFamily) {
	var node []int32
	var listener string
	oneNode := cobra.MatchAll(cobra.ExactArgs(1), nodeIDs(&node))
	upgrade := featureChange(func(c *call) (*admin.FeaturePlan, error) { return c.client.PlanDynamicVoters(c.ctx) })
	upgrade.doneText = func(*admin.FeaturePlan) string { return "voters can be added and removed (kraft.version 1)\n" }
	dynamic := f.add(&cobra.Command{
		Use: "dynamic-voters", Short: "Upgrade to a dynamic controller quorum (kraft.version 1)", Args: cobra.NoArgs,
		Long: `Upgrade kraft.version to 1, so that the metadata log defines the voters and add-voter and remove-voter
can change them (KIP-853). This cannot be undone. A multi-node cluster that gregor bootstrapped already
has a dynamic quorum.`,
		Example: "  gregor cluster dynamic-voters",
	}, upgrade.run)
	plan := func(add bool) func(*call) (*admin.VoterPlan, error) {
		return func(c *call) (*admin.VoterPlan, error) { return c.client.PlanVoter(c.ctx, node[0], add) }
	}
	add := f.add(&cobra.Command{
		Use: "add-voter NODE", Short: "Promote a running controller from observer to voter", Args: oneNode,
		Example: "  gregor cluster add-voter 4\n  gregor cluster add-voter 4 --listener CONTROLLER://node4.example:9093",
	}, destructive(render.VoterPlan, plan(true), show(render.AddedVoter, func(c *call) (*admin.VoterChange, error) {
		return c.client.AddVoter(c.ctx, node[0], listener)
	})))
	add.Flags().Func("listener", "controller listener of the node, as `NAME://host:port`; needed only if the active controller runs Apache Kafka", func(text string) error {
		listener = text
		_, err := admin.ParseVoterListener(text)
		return err
	})
	addChangeFlags(dynamic, add, f.add(&cobra.Command{
		Use: "remove-voter NODE", Short: "Remove a controller from the quorum, even if it is offline", Args: oneNode,
		Example: "  gregor cluster remove-voter 3",
	}, destructive(render.VoterPlan, plan(false), show(render.RemovedVoter, func(c *call) (*admin.VoterChange, error) {
		return c.client.RemoveVoter(c.ctx, node[0])
	}))))
}
