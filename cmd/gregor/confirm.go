package main

import (
	"bufio"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

var errDeclined = errors.New("canceled; nothing was changed")

// The lines that follow a plan which was only printed.
const (
	dryRunNotice = "nothing was changed (--dry-run)"
	notExecuted  = "nothing was changed; add --execute to apply this plan"
)

// addChangeFlags gives commands that delete or overwrite something --dry-run and --yes.
func addChangeFlags(cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		cmd.Flags().Bool("dry-run", false, "show what would change, and change nothing")
		cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation on a terminal")
	}
}

// addExecuteFlags is addChangeFlags for commands that only print their plan unless --execute is given.
func addExecuteFlags(help string, cmds ...*cobra.Command) {
	addChangeFlags(cmds...)
	for _, cmd := range cmds {
		cmd.Flags().Bool("execute", false, help)
		cmd.MarkFlagsMutuallyExclusive("execute", "dry-run")
	}
}

func isSet(cmd *cobra.Command, flag string) bool {
	on, _ := cmd.Flags().GetBool(flag)
	return on
}

// An approval decides whether a command may make its change. It needs no connection to a cluster.
type approval struct {
	cmd      *cobra.Command
	deadline *deadline // suspended while the user thinks; may be nil
}

func (a approval) dryRun() bool { return isSet(a.cmd, "dry-run") }

// interactive reports whether the user is to be asked. A script is never asked.
func (a approval) interactive() bool {
	return !isSet(a.cmd, "yes") && isTerminal(a.cmd.InOrStdin()) && isTerminal(a.cmd.ErrOrStderr())
}

// needsConfirmation reports whether the user must see the plan first. The arguments of --regex do not show what they affect.
func (a approval) needsConfirmation() bool {
	return a.interactive() || isSet(a.cmd, "regex") && !isSet(a.cmd, "yes")
}

// confirm shows a plan on standard error and asks whether to apply it, if that is needed.
func (a approval) confirm(plan string) error {
	if !a.needsConfirmation() {
		return nil
	}
	if !a.interactive() {
		fmt.Fprint(a.cmd.ErrOrStderr(), human.PrintableLines(plan))
		return incompleteError{errors.New("nothing was changed; without a terminal, --regex needs --yes to apply this plan")}
	}
	if a.deadline != nil {
		a.deadline.suspend()
		defer a.deadline.resume()
	}
	fmt.Fprint(a.cmd.ErrOrStderr(), human.PrintableLines(plan), "Proceed? [y/N] ")
	answer := make(chan string, 1)
	go func() { // a signal does not interrupt the read
		line, _ := bufio.NewReader(a.cmd.InOrStdin()).ReadString('\n')
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case word := <-answer:
		if word == "y" || word == "yes" {
			return nil
		}
		return errDeclined
	case <-a.cmd.Context().Done():
		fmt.Fprintln(a.cmd.ErrOrStderr())
		return a.cmd.Context().Err()
	}
}

// approve reports whether a command with addChangeFlags may make its change. With --dry-run it prints the plan as the
// command's result and returns false. On a terminal it shows the plan and asks. Otherwise it does not compute the plan.
func approve[P any](c *call, text func(P) string, plan func(*call) (P, error)) (bool, error) {
	switch {
	case c.dryRun():
		if err := show(text, plan)(c); err != nil {
			return false, err
		}
		return false, c.say(dryRunNotice)
	case !c.needsConfirmation():
		return true, nil
	}
	p, err := plan(c)
	if !reflect.ValueOf(p).IsZero() {
		err = c.skipAbsent(err)
	}
	if err == nil {
		err = c.confirm(text(p))
	}
	return err == nil, err
}

// destructive returns the action that runs apply if approve allows it.
func destructive[P any](text func(P) string, plan func(*call) (P, error), apply action) action {
	return func(c *call) error {
		if ok, err := approve(c, text, plan); !ok {
			return err
		}
		return apply(c)
	}
}

// previewed returns the items that a preview shows. A command deletes only those, because the others may be created during the prompt.
func previewed[T any](items []T, preview []admin.Change, shows func(admin.Change, T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool {
		return !slices.ContainsFunc(preview, func(change admin.Change) bool { return shows(change, item) })
	})
}

// approvePlan reports whether a command with addExecuteFlags may apply a plan. Without --execute it prints the plan as the
// command's result and returns false. With --execute the caller prints the result.
func approvePlan[P any](c *call, text func(P) string, plan P) (bool, error) {
	if isSet(c.cmd, "execute") {
		err := c.confirm(text(plan))
		return err == nil, err
	}
	if err := render.Write(c.out, c.format, plan, text); err != nil {
		return false, err
	}
	if c.format != render.Text {
		c.notice(notExecuted)
	}
	return false, c.say(notExecuted)
}
