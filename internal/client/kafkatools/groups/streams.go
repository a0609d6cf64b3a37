package groups

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Streams runs kafka-streams-groups. As in Kafka, a failed call makes the exit code 1, but a group that cannot be
// deleted or reset does not.
func Streams(ctx context.Context, env *tool.Env, args []string) int {
	k := kind{name: "streams", types: "Streams", states: "Stable, Dead, Empty, Assigning, Reconciling, NotReady", listFailed: callFailed}
	c := &command{options: newOptions(k, "input-topic"), kind: k, env: env}
	c.addRelativeResets()
	c.topology = c.Flag("topology", "With --describe: print the description of the topology that the application has sent.")
	c.internalTopic = c.String("delete-internal-topic", "topic", "With --reset-offsets --execute: also delete this topic. It can be repeated.").Repeatable()
	c.allInternalTopics = c.Flag("delete-all-internal-topics", "With --delete, or --reset-offsets --execute: also delete the group's repartition and changelog topics.")
	valueErr, err := c.parse(args)
	if err != nil {
		return env.Exit(tool.Terse(tool.Message(err)))
	}
	if code, done := c.HelpOrVersion(env); done {
		return code
	}
	if err := cmp.Or(c.checkStreams(), valueErr); err != nil {
		return c.Usage(env, tool.Message(err))
	}
	c.WarnUnused(env)
	return c.exit(c.connected(ctx, c.runStreams), 1)
}

func (o *options) checkStreams() error {
	topics := jopt.Present(o.topic, o.allTopics)
	err := cmp.Or(
		jopt.Require(o.servers),
		needsOneOf(o.describe, o.allGroups, o.group),
		o.checkViews(o.members, o.offsets, o.state, o.topology),
		needsOneOf(o.delete, o.allGroups, o.group))
	if err == nil && o.delete.Has() && topics > 0 {
		err = jopt.UsageError("Kafka Streams does not support topic-specific offset deletion from a streams group.")
	}
	err = cmp.Or(err,
		rule(o.deleteOffsets, topics == 0 || !o.group.Has(), "takes the %s and one of these options: %s, %s", o.group, o.allTopics, o.topic),
		rule(o.deleteOffsets, o.group.Count() > 1, "supports only one %s at a time, but found: %s", o.group, tool.List(o.group.Values())),
		o.checkMode(true),
		needsOneOf(o.reset, o.allGroups, o.group))
	if o.reset.Has() {
		err = cmp.Or(err, atMostOne(o.scenarios()...))
	}
	err = cmp.Or(err,
		needsOneOf(o.allInternalTopics, o.delete, o.reset),
		rule(o.allInternalTopics, o.reset.Has() && !o.execute.Has(), "takes %s when %s is used.", o.execute, o.reset),
		rule(o.internalTopic, jopt.Present(o.reset, o.execute) < 2, "takes %s when %s is used.", o.reset, o.execute))
	if err == nil && jopt.Present(o.dryRun, o.execute) > 0 && !o.reset.Has() {
		err = jopt.UsageError("Only Option " + o.reset.String() + " accepts " + o.execute.String() + " or " + o.dryRun.String())
	}
	return cmp.Or(err,
		jopt.Exclude(o.list, o.members, o.offsets, o.topology), jopt.Exclude(o.group, o.allGroups, o.list), jopt.Exclude(o.topic, o.list, o.describe),
		o.checkAction("--list, --describe, --delete, --reset-offsets, or --delete-offsets."),
		atMostOne(o.topic, o.allTopics), atMostOne(o.internalTopic, o.allInternalTopics)) // Kafka ignores the named topics, and changes all
}

func (c *command) runStreams(ctx context.Context) error {
	switch {
	case c.list.Has():
		return c.listGroups(ctx)
	case c.delete.Has():
		return c.deleteStreamsGroups(ctx)
	case c.deleteOffsets.Has() && c.topic.Has():
		return c.deleteGroupOffsets(ctx)
	}
	names, err := c.selected(ctx)
	if err != nil {
		return err
	}
	groups := c.describeAllStreams(ctx, names)
	switch {
	case c.describe.Has():
		return c.printStreamsGroups(ctx, each(names, func(name string) *group { return groups[name] }))
	case c.deleteOffsets.Has():
		commits, err := c.sourceOffsets(ctx, groups[names[0]], false)
		if err == nil {
			c.deleteCommits(ctx, partitionsIn(commits), map[tool.Partition]error{})
		}
		return err
	}
	printPlans := func(names []string, plans map[string]plan) {
		c.printPlanTable([]column{{title: "GROUP", width: 30}, {title: "TOPIC", width: 30}, {title: "PARTITION", width: 10}, {title: "NEW-OFFSET", width: 15}}, names, plans)
	}
	return c.resetInactive(names, groups, printPlans, func(g *group) (plan, error) { return c.resetStreams(ctx, g) })
}

// sourceOffsets returns the committed offsets of a described group in its input topics, and optionally in its
// repartition topics.
func (c *command) sourceOffsets(ctx context.Context, g *group, withRepartition bool) (map[tool.Partition]commit, error) {
	if g.err != nil {
		return nil, callFailed(g.err)
	}
	sources := map[string]bool{}
	for _, s := range g.streams.Topology.Subtopologies {
		for _, topic := range sourceTopics(s, withRepartition) {
			sources[topic] = true
		}
	}
	commits, err := c.committed(ctx, g.name)
	maps.DeleteFunc(commits[g.name], func(p tool.Partition, _ commit) bool { return !sources[p.Topic] })
	return commits[g.name], err
}

// resetStreams resets an inactive group. Unlike Kafka, it keeps the internal topics if the reset is rejected.
func (c *command) resetStreams(ctx context.Context, g *group) (plan, error) {
	offsets, err := c.newStreamsPlan(ctx, g)
	if err != nil || offsets == nil || !c.execute.Has() {
		return offsets, err
	}
	if err := c.commit(ctx, g.name, offsets); err != nil || g.err != nil {
		return offsets, err
	}
	c.deleteAfterReset(ctx, g)
	return offsets, nil
}

// newStreamsPlan returns nil after it has printed why the group cannot be reset.
func (c *command) newStreamsPlan(ctx context.Context, g *group) (_ plan, err error) {
	var commits map[tool.Partition]commit
	if c.allTopics.Has() {
		if commits, err = c.sourceOffsets(ctx, g, false); err != nil {
			return nil, err
		}
	}
	partitions, err := c.scope(ctx, commits)
	if err != nil {
		return nil, err
	}
	if c.topic.Has() {
		all, err := c.committed(ctx, g.name)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(partitions, func(p tool.Partition) bool { _, ok := all[g.name][p]; return !ok }) {
			c.printError("One or more topics are not part of the group '" + human.Printable(g.name) + "'.")
			return nil, nil
		}
		if c.shiftBy.Has() || c.toCurrent.Has() {
			if commits, err = c.sourceOffsets(ctx, g, true); err != nil {
				return nil, err
			}
		}
	}
	return c.planScenario(ctx, g.name, partitions, commits)
}
