package main

import (
	"context"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// forecastHelp is for the commands that change configs.
const forecastHelp = `If the change shortens the retention or changes cleanup.policy, the command says on standard error how many
records that deletes.`

// printForecast writes to standard error, so that the output which scripts read stays the same. f may be nil.
func (c *call) printForecast(f *admin.Forecast) {
	fmt.Fprint(c.cmd.ErrOrStderr(), human.PrintableLines(render.Forecast(f)))
}

// confirmDeleting is confirm for a plan that may delete records. A user who is not asked gets the forecast too.
func (c *call) confirmDeleting(plan string, f *admin.Forecast) error {
	if !c.needsConfirmation() {
		c.printForecast(f)
	}
	return c.confirm(plan + render.Forecast(f))
}

// mentionGrace tells the user how to bring back the records that a change has deleted.
func (c *call) mentionGrace(f *admin.Forecast) {
	if c.format != render.Text {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, hintTimeout)
	defer cancel()
	if advice := c.client.GraceAdvice(ctx, f); advice != "" {
		c.notice(human.Printable(advice))
	}
}
