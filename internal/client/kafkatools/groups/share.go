package groups

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Share runs kafka-share-groups. As in Kafka, the exit code is 0 for most errors of the cluster.
func Share(ctx context.Context, env *tool.Env, args []string) int {
	k := kind{name: "share", types: "Share", states: "Stable, Dead, Empty", listFailed: func(err error) error { return err }}
	c := &command{options: newOptions(k, "topic"), kind: k, env: env}
	valueErr, err := c.parse(args)
	if err != nil {
		return env.Uncaught(err)
	}
	if code, done := c.HelpOrVersion(env); done {
		return code
	}
	if err := c.checkShare(); err != nil {
		return c.Usage(env, err.Error())
	}
	c.WarnUnused(env)
	if valueErr != nil {
		return c.exit(valueErr, 0)
	}
	return c.exit(c.connected(ctx, c.runShare), 0)
}

func (o *options) checkShare() error {
	err := cmp.Or(
		jopt.Require(o.servers),
		needsOneOf(o.describe, o.allGroups, o.group),
		o.checkViews(o.members, o.offsets, o.state),
		rule(o.delete, jopt.Present(o.group, o.allGroups) == 0, "takes the options %s or %s.", o.group, o.allGroups),
		rule(o.delete, jopt.Present(o.group, o.allGroups) == 2, "takes either %s or %s, not both.", o.group, o.allGroups),
		rule(o.delete, jopt.Present(o.topic, o.allTopics) > 0, "does not take the options %s or %s.", o.topic, o.allTopics),
		rule(o.deleteOffsets, jopt.Present(o.group, o.topic) < 2, "takes the following options: %s, %s", o.group, o.topic),
		o.checkMode(true),
		rule(o.reset, !o.group.Has(), "takes the option: %s", o.group))
	if o.reset.Has() {
		err = cmp.Or(err,
			needsOneOf(o.reset, o.allTopics, o.fromFile, o.topic), atMostOne(o.topic, o.allTopics, o.fromFile),
			needsOneOf(o.reset, o.fromFile, o.toCurrent, o.toDatetime, o.toEarliest, o.toLatest, o.toOffset), atMostOne(o.scenarios()...))
	}
	return cmp.Or(err, jopt.Exclude(o.group, o.allGroups, o.list), jopt.Exclude(o.topic, o.list, o.describe),
		o.checkAction("--list, --describe, --delete, --reset-offsets, --delete-offsets."))
}

func (c *command) runShare(ctx context.Context) error {
	switch {
	case c.list.Has():
		return c.listGroups(ctx)
	case c.describe.Has():
		return c.describeShareGroups(ctx)
	case c.delete.Has():
		return c.deleteShareGroups(ctx)
	case c.group.Count() > 1:
		return tool.Throw("joptsimple.MultipleArgumentsForOptionException", severalGroups)
	case c.deleteOffsets.Has():
		c.deleteShareOffsets(ctx, c.group.Value())
		return nil
	}
	return c.resetShareOffsets(ctx, c.group.Value())
}

func (c *command) deleteShareGroups(ctx context.Context) error {
	names, failures, err := c.deletable(ctx, func(name string) error {
		return tool.ErrorForCode(kerr.GroupIDNotFound.Code, new("Group '"+name+"' is not a share group."))
	})
	if err != nil {
		return err
	}
	deleted, failures := c.deleteGroups(ctx, names, failures)
	c.printDeletion(quoted(deleted), "", failures)
	return nil
}

func (c *command) deleteShareOffsets(ctx context.Context, name string) {
	topics := tool.HashOrder(distinct(c.topic.Values()), tool.StringHash)
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: name, Topics: each(topics, func(topic string) kmsg.DeleteShareGroupOffsetsRequestTopic {
		return kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: topic}
	})}
	resp, failure := toCoordinator(ctx, c, "deleteShareGroupOffsets", c.locate(ctx, []string{name})[name], req,
		func(r *kmsg.DeleteShareGroupOffsetsResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage })
	results := map[string]error{}
	for _, topic := range topics {
		results[topic] = cmp.Or(failure, tool.IllegalArgument(`Offset deletion result for topic "%s" was not included in the response`, topic))
	}
	if failure == nil {
		for _, t := range resp.Topics {
			results[t.Topic] = tool.ErrorForCode(t.ErrorCode, t.ErrorMessage)
		}
	}
	if first := cmp.Or(each(topics, func(topic string) error { return results[topic] })...); first != nil {
		switch e := tool.AsException(first); kerr.ErrorForCode(e.Code) {
		case kerr.InvalidGroupID, kerr.GroupIDNotFound, kerr.GroupAuthorizationFailed, kerr.NonEmptyGroup:
			c.printError(human.Printable(e.Message))
		case kerr.TopicAuthorizationFailed, kerr.UnknownTopicOrPartition: // the table has these
		default:
			c.printError("Encounter some unknown error: " + human.Printable(e.Error()))
		}
	}
	c.printTable([]column{{title: "TOPIC", width: 15, grows: true}, {title: "STATUS"}}, each(slices.Sorted(maps.Keys(results)), func(topic string) []string {
		if results[topic] != nil {
			return []string{topic, "Error: " + tool.Message(results[topic])}
		}
		return []string{topic, "Successful"}
	}))
}

func (c *command) resetShareOffsets(ctx context.Context, name string) error {
	g := c.locate(ctx, []string{name})[name]
	switch described := c.describeShare(ctx, *g); {
	case described.active():
		return tool.Tersef("Share group '%s' is not empty.", human.Printable(name))
	case described.err != nil && !errors.Is(described.err, kerr.GroupIDNotFound):
		return tool.Terse(tool.Message(described.err))
	}
	offsets, err := c.newSharePlan(ctx, g)
	if err == nil && c.execute.Has() && len(offsets) > 0 {
		err = c.alterShareOffsets(ctx, g, offsets)
	}
	if err != nil {
		return err
	}
	plans := map[string]plan{}
	if len(offsets) > 0 {
		plans[name] = offsets
	}
	names := slices.Collect(maps.Keys(plans))
	if c.export.Has() {
		c.env.Println(formatPlans(names, plans, false))
	} else {
		c.printPlans(names, plans)
	}
	return nil
}

func (c *command) newSharePlan(ctx context.Context, g *group) (_ plan, err error) {
	var starts map[tool.Partition]commit
	if c.allTopics.Has() || c.toCurrent.Has() {
		if starts, err = c.shareOffsets(ctx, g); err != nil {
			return nil, err
		}
	}
	partitions, err := c.scope(ctx, starts)
	if err != nil {
		return nil, err
	}
	return c.planScenario(ctx, g.name, partitions, starts)
}

func (c *command) alterShareOffsets(ctx context.Context, g *group, offsets plan) error {
	partitions := offsets.partitions()
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: g.name}
	for topic, numbers := range tool.ByTopic(partitions) {
		req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic, Partitions: each(numbers, func(n int32) kmsg.AlterShareGroupOffsetsRequestTopicPartition {
			return kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: n, StartOffset: offsets[tool.Partition{Topic: topic, Number: n}]}
		})})
	}
	resp, first := toCoordinator(ctx, c, "alterShareGroupOffsets", g, req,
		func(r *kmsg.AlterShareGroupOffsetsResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage })
	if resp == nil {
		return first
	}
	if first == nil {
		results := map[tool.Partition]error{}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				results[tool.Partition{Topic: t.Topic, Number: p.Partition}] = tool.ErrorForCode(p.ErrorCode, p.ErrorMessage)
			}
		}
		if partitions = slices.DeleteFunc(partitions, func(p tool.Partition) bool { return results[p] == nil }); len(partitions) == 0 {
			return nil
		}
		first = results[partitions[0]]
	}
	e := *tool.AsException(first)
	if e.Message != "" {
		e.Message += " "
	}
	e.Message += "Failed altering group offsets for the following partitions: " + tool.List(partitions)
	return &e
}
