package groups

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"regexp/syntax"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// Consumer runs kafka-consumer-groups. As in Kafka, the exit code is 0 if the cluster rejects an action or is unavailable.
func Consumer(ctx context.Context, env *tool.Env, args []string) int {
	k := kind{
		name: "consumer", types: "Consumer, Classic", states: "PreparingRebalance, CompletingRebalance, Stable, Dead, Empty, Assigning, Reconciling",
		nameMargin: 10, stateWidth: 20, listFailed: callFailed,
	}
	c := &command{options: newOptions(k, "topic"), kind: k, env: env}
	c.addRelativeResets()
	c.validate = c.String("validate-regex", "regex", "Check whether a subscription pattern is valid RE2. It needs no --bootstrap-server.")
	c.groupType = c.String("type", "types", "With --list: print each group's type. classic or consumer selects groups.").OptionalArgument()
	valueErr, err := c.parse(args)
	if err != nil {
		return env.Uncaught(err)
	}
	if code, done := c.HelpOrVersion(env); done {
		return code
	}
	if err := c.checkConsumer(); err != nil {
		return c.Usage(env, err.Error())
	}
	c.WarnUnused(env)
	switch {
	case valueErr != nil:
		return c.exit(valueErr, 0)
	case c.validate.Has():
		c.validateRegex(c.validate.Value())
		return 0
	}
	return c.exit(c.connected(ctx, c.runConsumer), 0)
}

func (c *command) checkConsumer() error {
	if err := jopt.Require(c.servers); err != nil && !c.validate.Has() {
		return err
	}
	err := cmp.Or(needsOneOf(c.describe, c.group, c.allGroups), c.checkViews(c.members, c.offsets, c.state), needsOneOf(c.delete, c.group, c.allGroups))
	if err == nil && c.delete.Has() && c.topic.Has() {
		err = jopt.UsageError("The consumer does not support topic-specific offset deletion from a consumer group.")
	}
	err = cmp.Or(err, rule(c.deleteOffsets, jopt.Present(c.group, c.topic) < 2, "takes the following options: %s, %s", c.group, c.topic), c.checkMode(false))
	if err == nil && c.reset.Has() {
		if jopt.Present(c.dryRun, c.execute) == 0 {
			c.env.Errorln("WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will require " +
				"either --dry-run or --execute to be specified. You should add the --dry-run option explicitly if you are scripting this " +
				"command and want to keep the current default behavior without prompting.")
		}
		err = cmp.Or(needsOneOf(c.reset, c.group, c.allGroups), atMostOne(c.scenarios()...))
	}
	return cmp.Or(err, jopt.Exclude(c.group, c.allGroups, c.list), jopt.Exclude(c.topic, c.list, c.describe),
		c.checkAction("--list, --describe, --delete, --reset-offsets, --delete-offsets, --validate-regex"))
}

func (c *command) runConsumer(ctx context.Context) error {
	switch {
	case c.list.Has():
		return c.listGroups(ctx)
	case c.deleteOffsets.Has():
		return c.deleteGroupOffsets(ctx)
	}
	names, err := c.selected(ctx)
	switch {
	case err != nil:
		return err
	case c.describe.Has():
		return c.describeGroups(ctx, names)
	case c.delete.Has():
		deleted, failures := c.deleteGroups(ctx, names, map[string]error{})
		c.printDeletion(quoted(deleted), "", failures)
		return nil
	}
	return c.resetOffsets(ctx, names)
}

func (c *command) validateRegex(expression string) {
	_, err := regexp.Compile(expression)
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		c.env.Printf("The regular expression `%s` is invalid: %s.\n", expression, e.Code)
	} else {
		c.env.Printf("The regular expression `%s` is valid.\n", expression)
	}
}
