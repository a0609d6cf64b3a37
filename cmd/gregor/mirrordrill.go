package main

import (
	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

func addMirrorDrill(f *adminFamily) {
	var topics string
	cmd := f.add(&cobra.Command{
		Use: "drill MIRROR", Short: "Test a failover, and return to mirroring afterwards", Args: cobra.ExactArgs(1),
		Long: `Test a failover, and return to mirroring afterwards. The topics become writable as after failover, and are not
copied during the drill. --end discards what clients have written to them, restores the offsets of groups, and
deletes the selected topics that were created meanwhile. It waits until the drill's consumers have stopped, and
does not need the source. --keep makes the drill a real failover, with all that its clients have done.

Without --execute the command only prints its plan. If it is interrupted, repeat it.`,
		Example: "  gregor mirror drill dr --execute\n  gregor mirror drill dr --end --execute",
	}, onSameMirror(func(c *call) error {
		switch {
		case isSet(c.cmd, "end"):
			return endDrill(c)
		case isSet(c.cmd, "keep"):
			return runPromotion(c, mirroring.KeepDrill, "")
		}
		return runPromotion(c, mirroring.Drill, topics)
	}))
	addTopicsPattern(cmd, &topics)
	cmd.Flags().Bool("end", false, "undo the drill, and continue to copy")
	cmd.Flags().Bool("keep", false, "make the drill a real failover")
	cmd.MarkFlagsMutuallyExclusive("topics", "end", "keep")
	addExecuteFlags("apply the plan", cmd)
}

func endDrill(c *call) error {
	execute := isSet(c.cmd, "execute")
	e, err := c.client.EndDrill(c.ctx, c.args[0], false, nil)
	if err == nil && execute && !e.Done && c.interactive() {
		err = c.confirm(render.MirrorDrillEnd(e))
	}
	if err == nil && execute {
		c.unlimited("the drill to end")
		e, err = c.client.EndDrill(c.ctx, c.args[0], true, func(e *admin.MirrorDrillEnd) {
			for _, reason := range e.Waiting {
				c.notice(reason)
			}
		})
	}
	if err == nil {
		err = write(c, render.MirrorDrillEnd, e)
	}
	if err != nil || e.Done {
		return err
	}
	return c.say(notExecuted)
}
