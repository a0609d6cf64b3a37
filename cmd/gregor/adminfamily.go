package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// An adminFamily is a command, such as gregor groups, whose subcommands connect to a cluster through package admin.
type adminFamily struct{ *cobra.Command }

func newAdminFamily(use, short string) *adminFamily {
	return &adminFamily{&cobra.Command{Use: use, Short: short}}
}

// add registers sub as a subcommand that connects to the cluster and then runs do. It returns sub.
func (f *adminFamily) add(sub *cobra.Command, do action) *cobra.Command {
	f.AddCommand(adminCommand(sub, do))
	return sub
}

// A call is one run of a command that connects to a cluster.
type call struct {
	ctx     context.Context // ends with --timeout
	client  *admin.Client
	brokers admin.Brokers // of client
	args    []string
	out     io.Writer
	output
	approval
	progressShown bool     // the terminal's last line is a progress line
	written       bool     // a result has been printed
	skipped       []string // the errors that --if-exists has excused
}

// An action is the work of a command.
type action func(*call) error

// adminCommand makes cmd connect to the cluster and then run do. It returns cmd.
func adminCommand(cmd *cobra.Command, do action) *cobra.Command {
	return adminOrLocalCommand(cmd, func() bool { return false }, do)
}

// adminOrLocalCommand is like adminCommand, but runs do without a client if local returns true.
func adminOrLocalCommand(cmd *cobra.Command, local func() bool, do action) *cobra.Command {
	var brokers admin.Brokers
	addOptionalBrokerFlags(cmd, &brokers, local)
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, defaultTimeout)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, deadline := limit.start(cmd, "a response from "+strings.Join(brokers.Addresses, ", "))
		if limit.given {
			brokers.Timeout = limit.limit
		}
		c := &call{ctx: ctx, args: args, out: cmd.OutOrStdout(), output: *chosen, approval: approval{cmd, deadline}}
		if local() {
			deadline.waitFor("the disk")
			return deadline.finish(c.run(do))
		}
		brokers.Diagnosing = probes(cmd)
		connect := admin.Connect
		if reportsProblems(cmd) {
			connect = admin.ConnectForStatus
		}
		client, err := connect(ctx, brokers)
		if err != nil {
			return deadline.finish(err)
		}
		defer client.Close()
		deadline.waitFor("the cluster to complete " + strings.TrimPrefix(cmd.CommandPath(), "gregor "))
		c.client, c.brokers = client, brokers
		defer c.endProgress()
		return deadline.finish(c.run(do))
	}
	return cmd
}

// reportsProblems reports whether an operator runs cmd to learn what is wrong. Other commands wait for the cluster to return.
func reportsProblems(cmd *cobra.Command) bool {
	return cmd.CommandPath() == "gregor cluster health" || strings.HasPrefix(cmd.CommandPath(), "gregor holds ")
}

// show returns the action that runs an operation and prints its result. If the operation fails, the action still prints a
// partial result.
func show[T any](text func(T) string, operation func(*call) (T, error)) action {
	return func(c *call) error {
		result, err := operation(c)
		if reflect.TypeFor[T]().Kind() == reflect.Slice { // an empty list is a result
			err = c.skipAbsent(err)
		}
		if err != nil && reflect.ValueOf(result).IsZero() {
			return err
		}
		return errors.Join(err, write(c, text, result))
	}
}

// write prints the result of a command.
func write[T any](c *call, text func(T) string, result T) error {
	c.deadline.quiet()
	c.endProgress()
	c.written = true
	return render.Write(c.out, c.format, result, text)
}

// say prints a line that is not part of the result. It prints nothing in the other formats, which must stay parsable.
func (c *call) say(line string) error {
	if c.format != render.Text {
		return nil
	}
	return write(c, func(line string) string { return line + "\n" }, line)
}

// A status is the result of a command that has nothing to report but its success.
type status struct {
	Status string `json:"status"`
}

// done prints a status.
func (c *call) done(text string) error {
	return write(c, func(s status) string { return s.Status + "\n" }, status{text})
}

// unlimited lifts the default of --timeout, and names what the command waits for.
func (c *call) unlimited(what string) { c.deadline.unlimited(what) }

// progress reports the state of long work on standard error. On a terminal each line replaces the previous one.
func (c *call) progress(line string) {
	c.deadline.quiet()
	line = human.Printable(strings.TrimSuffix(line, "\n"))
	if c.progressShown = isTerminal(c.cmd.ErrOrStderr()); c.progressShown {
		fmt.Fprint(c.cmd.ErrOrStderr(), render.ClearLine, line)
	} else {
		fmt.Fprintln(c.cmd.ErrOrStderr(), line)
	}
}

func (c *call) endProgress() {
	if c.progressShown {
		fmt.Fprint(c.cmd.ErrOrStderr(), render.ClearLine)
		c.progressShown = false
	}
}
