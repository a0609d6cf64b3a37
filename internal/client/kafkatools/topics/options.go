// Package topics is kafka-topics.
package topics

import (
	"bufio"
	"cmp"
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

type options struct {
	*jopt.Parser
	server, commandConfig                               *jopt.Option
	list, create, delete, alter, describe               *jopt.Option
	topic, topicID, config, deleteConfig                *jopt.Option
	partitions, replicationFactor, assignment           *jopt.Option
	underReplicated, unavailable, underMinISR, atMinISR *jopt.Option
	withOverrides, ifExists, ifNotExists                *jopt.Option
	excludeInternal, pageSize                           *jopt.Option
}

func newOptions() *options {
	p := jopt.New("Lists, describes, creates and deletes topics, and adds partitions.")
	return &options{
		Parser:        p,
		server:        p.String("bootstrap-server", "host:port,...", "The brokers to connect to. Required."),
		commandConfig: p.String("command-config", "file", "Client properties, such as the TLS and SASL settings."),

		list:     p.Flag("list", "Print the names of the topics."),
		create:   p.Flag("create", "Create a topic."),
		delete:   p.Flag("delete", "Delete the topics that match --topic."),
		alter:    p.Flag("alter", "Add partitions to the topics that match --topic."),
		describe: p.Flag("describe", "Print the configuration, leaders and replicas of the topics."),

		topic:        p.String("topic", "topic", "A name with --create, and otherwise a regular expression."),
		topicID:      p.String("topic-id", "id", "Describe the topic with this ID."),
		config:       p.String("config", "name=value", "A setting of the new topic. Repeatable. kafka-configs changes it later.").Repeatable(),
		deleteConfig: p.String("delete-config", "name", "Deprecated, and has no effect. Use kafka-configs.").Repeatable(),

		partitions:        p.Int("partitions", "count", "The total number of partitions. Adding some changes the partition of a key."),
		replicationFactor: p.Int("replication-factor", "count", "The replicas of each partition of a new topic."),
		assignment:        p.String("replica-assignment", "1:2,2:3,...", "The broker IDs of each partition, starting with partition 0."),

		underReplicated: p.Flag("under-replicated-partitions", "Describe only partitions with a replica outside the ISR."),
		unavailable:     p.Flag("unavailable-partitions", "Describe only partitions without a leader."),
		underMinISR:     p.Flag("under-min-isr-partitions", "Describe only partitions with too few in-sync replicas for acks=all."),
		atMinISR:        p.Flag("at-min-isr-partitions", "Describe only partitions with just enough in-sync replicas for acks=all."),
		withOverrides:   p.Flag("topics-with-overrides", "Describe only topics with settings that are not defaults, without their partitions."),

		ifExists:        p.Flag("if-exists", "Succeed if no topic matches."),
		ifNotExists:     p.Flag("if-not-exists", "Succeed if the topic to create already exists."),
		excludeInternal: p.Flag("exclude-internal", "Omit internal topics such as __consumer_offsets."),
		pageSize:        p.Int("partition-size-limit-per-response", "count", "The partitions per response of --describe.").Default("2000"),
	}
}

// check validates the combination of options, in Kafka's order.
func (o *options) check(env *tool.Env) error {
	if jopt.Present(o.list, o.create, o.delete, o.alter, o.describe) != 1 {
		return jopt.UsageError("Command must include exactly one action: --list, --describe, --create, --alter or --delete")
	}
	if o.deleteConfig.Has() {
		env.Errorln("delete-config option is no longer supported and deprecated since version 4.0. The config will be fully removed in future releases.")
	}
	if !o.server.Has() {
		return tool.IllegalArgument("--bootstrap-server must be specified")
	}
	if err := o.checkRequired(env); err != nil {
		return err
	}
	err := cmp.Or(
		jopt.Exclude(o.config, o.list, o.delete, o.describe),
		jopt.Exclude(o.partitions, o.list, o.delete, o.describe),
		jopt.Exclude(o.replicationFactor, o.list, o.delete, o.describe, o.alter),
		jopt.Exclude(o.assignment, o.list, o.delete, o.describe))
	if o.create.Has() {
		err = cmp.Or(err, jopt.Exclude(o.assignment, o.partitions, o.replicationFactor))
	}
	for _, report := range []*jopt.Option{o.underReplicated, o.underMinISR, o.atMinISR, o.unavailable} {
		err = cmp.Or(err, jopt.Exclude(report, o.list, o.create, o.delete, o.alter, o.withOverrides))
	}
	return cmp.Or(err,
		jopt.Exclude(o.withOverrides, o.list, o.create, o.delete, o.alter),
		jopt.Exclude(o.ifExists, o.list, o.create),
		jopt.Exclude(o.ifNotExists, o.list, o.delete, o.alter, o.describe),
		jopt.Exclude(o.excludeInternal, o.create, o.delete, o.alter))
}

func (o *options) checkRequired(env *tool.Env) error {
	switch {
	case o.list.Has():
		return nil
	case o.describe.Has():
		if o.ifExists.Has() && !o.topic.Has() && !o.topicID.Has() {
			return jopt.UsageError("--topic or --topic-id is required to describe a topic")
		}
		if o.ifExists.Has() && o.topic.Has() && o.topicID.Has() {
			env.Println("Only topic id will be used when both --topic and --topic-id are specified and topicId is not Uuid.ZERO_UUID")
		}
		return nil
	case !o.topic.Has() || !o.alter.Has():
		return jopt.Require(o.topic)
	case o.config.Has():
		return jopt.UsageError(`Option combination "[[bootstrap-server], [config]]" can't be used with option "[alter]"` +
			" (To alter topic configurations, the kafka-configs tool can be used.)")
	}
	return jopt.Require(o.partitions)
}

// A command is one run of the tool.
type command struct {
	*options
	client *tool.Client
	out    *bufio.Writer
}

// Main runs the tool.
func Main(ctx context.Context, env *tool.Env, args []string) int {
	o := newOptions()
	valueErr := o.Parse(args)
	if valueErr != nil && !jopt.IsValueError(valueErr) {
		return env.Failed(valueErr)
	}
	if code, done := o.HelpOrVersion(env); done {
		return code
	}
	if err := o.check(env); errors.As(err, new(jopt.UsageError)) {
		return o.Usage(env, err.Error())
	} else if err != nil {
		return env.Failed(err)
	}
	o.WarnUnused(env)
	client, err := tool.Connect(ctx, env, tool.Target{Servers: o.server.Value(), ConfigFile: o.commandConfig.Value()})
	if err != nil {
		return env.Failed(err)
	}
	defer client.Close()
	if err = valueErr; err == nil {
		c := &command{o, client, bufio.NewWriter(env.Stdout)}
		err = cmp.Or(c.run(ctx), c.out.Flush())
	}
	if err != nil {
		env.Println("Error while executing topic command : " + tool.Message(err))
		env.Log("ERROR", "%s", tool.Trace(err))
		return 1
	}
	return 0
}

func (c *command) run(ctx context.Context) error {
	switch {
	case c.create.Has():
		return c.createTopic(ctx)
	case c.alter.Has():
		return c.addPartitions(ctx)
	case c.delete.Has():
		return c.deleteTopics(ctx)
	case c.describe.Has():
		return c.describeTopics(ctx)
	}
	return c.listTopics(ctx)
}
