// Package groups implements kafka-consumer-groups, kafka-share-groups, kafka-streams-groups and kafka-groups.
package groups

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

const (
	illegalState  = "java.lang.IllegalStateException"
	severalGroups = "Found multiple arguments for option group, but you asked for only one"
)

// A kind describes the groups that one tool manages.
type kind struct {
	name          string // as in messages
	types, states string // separated by a comma and a space

	nameMargin, stateWidth int               // of the columns of --list
	listFailed             func(error) error // wraps the error of a listing as Kafka's tool does
}

// A command is one run of a tool.
type command struct {
	*options
	kind   kind
	env    *tool.Env
	client *tool.Client
}

// connected runs an action with a client.
func (c *command) connected(ctx context.Context, action func(context.Context) error) (err error) {
	if c.client, err = tool.Connect(ctx, c.env, tool.Target{Servers: c.servers.Value(), ConfigFile: c.config.Value()}); err != nil {
		if strings.HasPrefix(tool.AsException(err).Class, "java.nio.") {
			return tool.Wrap(tool.RuntimeException, err)
		}
		return err
	}
	defer c.client.Close()
	c.client.APITimeout = time.Duration(min(c.timeout.Long(), math.MaxInt32)) * time.Millisecond
	c.client.APITimeoutName = "--timeout"
	return action(ctx)
}

// selected returns the groups of --group or --all-groups.
func (c *command) selected(ctx context.Context) ([]string, error) {
	if c.allGroups.Has() {
		return c.groupNames(ctx)
	}
	return distinct(c.group.Values()), nil
}

// errReported makes a tool exit with status 1 after it has printed the reason.
const errReported = tool.Terse("")

// exit reports the result of an action and returns the exit code. failureCode is the code for an error of the cluster.
func (c *command) exit(err error, failureCode int) int {
	switch {
	case err == nil:
		return 0
	case err == errReported:
		return 1
	case errors.As(err, new(tool.Terse)):
		return c.env.Exit(err)
	case errors.As(err, new(jopt.UsageError)) || tool.AsException(err).Class == tool.IllegalArgumentException:
		return c.Usage(c.env, tool.Message(err))
	}
	c.printFailure("Executing "+c.kind.name+" group command", err)
	return failureCode
}

func (c *command) printFailure(what string, err error) {
	c.printError(what + " failed due to " + tool.Message(err))
	c.env.Errorln(tool.Trace(err))
}

func (c *command) printError(message string) { c.env.Println("\nError: " + message) }

// resultOrder returns groups in the order in which Kafka's AdminClient returns their results.
func resultOrder(names []string) []string {
	return tool.HashOrderSized(names, tool.StringHash, len(names)*4/3+1)
}

// callFailed wraps the failure of a call as most of Kafka's tool does. It returns nil for nil.
func callFailed(err error) error { return tool.Wrap(tool.RuntimeException, tool.Execution(err)) }

// distinct returns the first occurrence of each item.
func distinct[T comparable](items []T) []T {
	seen := map[T]bool{}
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool {
		defer func() { seen[item] = true }()
		return seen[item]
	})
}
