package main

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
)

// recoverTimeout leaves time to wait for nodes that never respond.
const recoverTimeout = 3 * time.Minute

func recoverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "recover", Short: "Recover a controller quorum that is lost or has gone back",
		Long: `Survey the metadata logs of all controllers and brokers, and show which is the newest, which nodes did not
respond, and what a recovery would lose. With --execute, recover the quorum from that log. The responding
controllers restart and become the voters, and each partition elects its best log.

First start every node that still has its disk, and give --broker the address of one of them. It responds even
while it waits for a quorum. --execute fails while the quorum works, unless a node or a replica has seen newer metadata.
If it is interrupted, repeat it.`,
		Example: "  gregor cluster recover\n  gregor cluster recover --execute\n  gregor cluster recover --from 2 --execute",
		Args:    cobra.NoArgs,
	}
	var brokers admin.Brokers
	addBrokerFlags(cmd, &brokers)
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, recoverTimeout)
	from := cmd.Flags().Int32("from", 0, "if the nodes have committed different metadata, continue with that of this `node`")
	addExecuteFlags("recover the quorum", cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		ctx, deadline := limit.start(cmd, "a response from "+strings.Join(brokers.Addresses, ", "))
		r := recoveryplan.Request{Execute: isSet(cmd, "execute")}
		if cmd.Flags().Changed("from") {
			r.From = from
		}
		c := &call{ctx: ctx, out: cmd.OutOrStdout(), output: *chosen, approval: approval{cmd, deadline}}
		return deadline.finish(runRecover(c, brokers, r))
	}
	return cmd
}

func runRecover(c *call, brokers admin.Brokers, r recoveryplan.Request) error {
	asks := r.Execute && c.interactive()
	plan, err := brokers.Recover(c.ctx, recoveryplan.Request{Execute: r.Execute && !asks, From: r.From})
	if err == nil && asks && plan.Refusal == "" {
		if err := c.confirm(render.RecoveryPlan(plan)); err != nil {
			return err
		}
		plan, err = brokers.Recover(c.ctx, recoveryplan.Request{Execute: true, From: &plan.Source})
	}
	if err == nil {
		err = write(c, render.RecoveryPlan, plan)
	}
	switch {
	case err != nil || plan.Executed:
		return err
	case plan.Refusal != "" && !r.Execute:
		return c.say("no recovery is planned: " + plan.Refusal)
	case plan.Refusal != "":
		return errors.New("nothing was changed: " + plan.Refusal)
	}
	return c.say(notExecuted)
}
