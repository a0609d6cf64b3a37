package main

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A plannedChange is the work of a command with addChangeFlags whose operation applies a plan. Unlike destructive, it computes
// the plan once, so that exactly what the user has confirmed is applied.
type plannedChange[P any] struct {
	plan     func(*call) (P, error) // may return a partial plan together with an error
	apply    func(*call, P) error
	planText func(P) string
	doneText func(P) string
	empty    func(P) bool            // optional; an empty plan needs no confirmation
	forecast func(P) *admin.Forecast // optional; the records that the plan's configs delete
	partial  bool                    // after a failure, the plan lists what apply has done
}

func (p plannedChange[P]) run(c *call) error {
	plan, planErr := p.plan(c)
	if reflect.ValueOf(plan).IsZero() {
		return planErr
	}
	var forecast *admin.Forecast
	if p.forecast != nil {
		forecast = p.forecast(plan)
	}
	switch {
	case c.dryRun():
		return errors.Join(planErr, writeDryRun(c, p.planText, plan, forecast))
	case p.empty == nil || !p.empty(plan):
		if err := c.confirmDeleting(p.planText(plan), forecast); err != nil {
			return err
		}
	}
	err := p.apply(c, plan)
	if err != nil && (!p.partial || p.empty(plan)) {
		return errors.Join(planErr, err)
	}
	defer c.mentionGrace(forecast)
	return errors.Join(planErr, err, write(c, p.doneText, plan))
}

// writeDryRun prints a plan as the command's result. f may be nil.
func writeDryRun[P any](c *call, text func(P) string, plan P, f *admin.Forecast) error {
	err := write(c, text, plan)
	c.printForecast(f)
	return errors.Join(err, c.say(dryRunNotice))
}

// addThrottleFlag gives a command --throttle, in bytes per second.
func addThrottleFlag(cmd *cobra.Command, rate *uint64, what string) {
	cmd.Flags().Func("throttle", "limit "+what+" to this many `bytes` per second, such as 50MB (default: no limit)", func(text string) error {
		n, err := human.ParseBytes(strings.TrimSuffix(text, "/s"))
		*rate = uint64(n)
		return err
	})
}

// moving prepares a call for copying replicas, which takes as long as it takes, and returns the options that report progress.
func (c *call) moving(throttle uint64) admin.ReassignOptions {
	c.unlimited("the replicas to be copied")
	o := admin.ReassignOptions{Throttle: throttle, Progress: func(p admin.ReassignProgress) { c.progress(render.ReassignProgress(p)) }}
	o.Notice = c.notice
	if isTerminal(c.cmd.ErrOrStderr()) {
		o.ProgressInterval = time.Second
	}
	return o
}

// notice prints a line on standard error. What keeps running after an interrupt, a timeout or an error is a notice and not
// part of the error, because the error of an interrupt is not printed.
func (c *call) notice(notice string) {
	c.endProgress()
	fmt.Fprintln(c.cmd.ErrOrStderr(), notice)
}

// warn prints a warning on standard error, unless it is empty.
func (c *call) warn(warning string) {
	if warning != "" {
		c.notice("warning: " + human.PrintableLines(warning))
	}
}

// selections returns an argument check that parses the arguments from index first on as TOPIC[:PARTITION,...].
func selections(first int, list *[]admin.Selection) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) (err error) {
		*list, err = admin.ParseSelections(args[min(first, len(args)):])
		return err
	}
}
