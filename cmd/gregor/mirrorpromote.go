package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

func addMirrorPromotions(f *adminFamily) {
	add := func(cmd *cobra.Command, action mirroring.Action) *cobra.Command {
		var topics string
		f.add(cmd, onSameMirror(func(c *call) error { return runPromotion(c, action, topics) }))
		addTopicsPattern(cmd, &topics)
		addExecuteFlags("make the topics writable", cmd)
		return cmd
	}
	promote := add(&cobra.Command{
		Use: "promote MIRROR", Short: "End the copying without loss, and make the topics writable", Args: cobra.ExactArgs(1),
		Long: `End the copying without loss, and make the topics writable. This is the planned cutover. First stop the
producers at the source. The source must be reachable, its end offsets must not move, the copy must have all
records, and no transaction may be open. Configs and group offsets are then copied once more.

Without --execute the command only prints its plan and the obstacles. A promotion cannot be undone. If the command
is interrupted, repeat it.`,
		Example: "  gregor mirror promote old\n  gregor mirror promote old --execute\n  gregor mirror promote old --topics 'orders.*' --execute",
	}, mirroring.Promote)
	setExitCodes(promote, "0 on success, 1 if there is an obstacle or the request failed, 2 for misuse, a missing permission, or no response in time.")
	add(&cobra.Command{
		Use: "failover MIRROR", Short: "Make the topics writable although the source is lost", Args: cobra.ExactArgs(1),
		Long: `Make the topics writable although the source is lost. The source is not contacted. Records that were not copied
are missing, and open transactions are aborted. The output shows both, as far as they are known. If the source
works, use promote, which loses nothing.

Without --execute the command only prints its plan. A failover cannot be undone. If the command is interrupted,
repeat it.`,
		Example: "  gregor mirror failover primary\n  gregor mirror failover primary --execute",
	}, mirroring.Failover)
}

func runPromotion(c *call, action mirroring.Action, topics string) error {
	c.unlimited("the brokers to check the partitions")
	name, execute := c.args[0], isSet(c.cmd, "execute")
	if !execute || c.interactive() {
		plan, err := c.client.PlanPromotion(c.ctx, action, name, topics)
		if err != nil || !execute || plan.Done {
			return reportPromotion(c, plan, err)
		}
		if err := c.confirm(render.MirrorPromotion(plan)); err != nil {
			return err
		}
	}
	c.unlimited("the topics to become writable")
	var started bool
	p, err := c.client.Promote(c.ctx, action, name, topics, func(p *admin.MirrorPromotion) {
		started = true
		c.progress(render.MirrorPromotionProgress(p))
	})
	if err != nil && (started || c.ctx.Err() != nil) {
		c.notice("the brokers may still complete the promotion; repeat the command to wait for it")
	}
	return reportPromotion(c, p, err)
}

func reportPromotion(c *call, p *admin.MirrorPromotion, err error) error {
	if p == nil {
		return err
	}
	if len(p.Obstacles) > 0 && !p.Failover { // the broker's error repeats the first one
		err = finding("nothing was promoted; remove the obstacles and repeat the command")
	}
	err = errors.Join(err, write(c, render.MirrorPromotion, p))
	if err != nil || p.Done {
		return err
	}
	return c.say(notExecuted)
}
