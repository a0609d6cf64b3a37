// Package acls is kafka-acls.
//
// Kafka prints resources and entries in the order of hash codes that change from one JVM to the next. This tool sorts
// them.
package acls

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

type options struct {
	*jopt.Parser
	server, controller, commandConfig                   *jopt.Option
	add, remove, list, force                            *jopt.Option
	topic, cluster, group, transactionalID, token, user *jopt.Option
	patternType, operation, principal                   *jopt.Option
	allowPrincipal, denyPrincipal, allowHost, denyHost  *jopt.Option
	producer, consumer, idempotent                      *jopt.Option
}

func newOptions() *options {
	p := jopt.New("Adds, removes and lists ACLs.")
	resource := func(name, placeholder, what string) *jopt.Option {
		return p.String(name, placeholder, what+" that the ACLs are about, or * for all. Repeatable.").Repeatable()
	}
	return &options{
		Parser:        p,
		server:        p.String("bootstrap-server", "host:port,...", "The brokers to connect to."),
		controller:    p.String("bootstrap-controller", "host:port,...", "The controllers to connect to, instead of brokers."),
		commandConfig: p.String("command-config", "file", "Client properties, such as the TLS and SASL settings.").OptionalArgument(),

		add:    p.Flag("add", "Add ACLs."),
		remove: p.Flag("remove", "Remove ACLs. Without a principal, remove all ACLs of the resources."),
		list:   p.Flag("list", "Print the ACLs of the given resources, or all ACLs."),
		force:  p.Flag("force", "Remove without asking."),

		topic:           resource("topic", "name", "A topic"),
		cluster:         p.Flag("cluster", "The ACLs are about the cluster."),
		group:           resource("group", "id", "A group"),
		transactionalID: resource("transactional-id", "id", "A transactional ID"),
		token:           resource("delegation-token", "id", "A delegation token"),
		user:            resource("user-principal", "name", "The owner of delegation tokens"),

		patternType: p.String("resource-pattern-type", "type", "How resource names are compared: literal or prefixed. --list and --remove also "+
			"take any (both types, with exactly this name) and match (all ACLs that apply to this name).").Default("LITERAL"),
		operation: p.String("operation", "name", "Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, "+
			"IdempotentWrite, CreateTokens, DescribeTokens, TwoPhaseCommit or All. Repeatable.").Default("All").Repeatable(),
		principal: p.String("principal", "User:name", "List only the ACLs of this principal. Repeatable.").OptionalArgument().Repeatable(),

		allowPrincipal: p.String("allow-principal", "User:name", "A principal to allow, or User:* for all. Repeatable.").Repeatable(),
		denyPrincipal:  p.String("deny-principal", "User:name", "A principal to deny, even if another ACL allows it. Repeatable.").Repeatable(),
		allowHost:      p.String("allow-host", "address", "An IP address of the allowed principals. Repeatable.").Default("*").Repeatable(),
		denyHost:       p.String("deny-host", "address", "An IP address of the denied principals. Repeatable.").Default("*").Repeatable(),

		producer:   p.Flag("producer", "The operations of a producer: Write, Describe and Create on topics, and Write and Describe on transactional IDs."),
		consumer:   p.Flag("consumer", "The operations of a consumer: Read and Describe on topics, and Read on groups."),
		idempotent: p.Flag("idempotent", "With --producer, also IdempotentWrite on the cluster."),
	}
}

// check validates the combination of options, in Kafka's order.
func (o *options) check() error {
	switch {
	case o.server.Has() && o.controller.Has():
		return jopt.UsageError("Only one of --bootstrap-server or --bootstrap-controller must be specified")
	case !o.server.Has() && !o.controller.Has():
		return jopt.UsageError("One of --bootstrap-server or --bootstrap-controller must be specified")
	case jopt.Present(o.add, o.remove, o.list) != 1:
		return jopt.UsageError("Command must include exactly one action: --list, --add, --remove. ")
	}
	switch err := cmp.Or(
		jopt.Exclude(o.list, o.producer, o.consumer, o.allowHost, o.allowPrincipal, o.denyHost, o.denyPrincipal),
		jopt.Exclude(o.producer, o.operation, o.denyPrincipal, o.denyHost),
		jopt.Exclude(o.consumer, o.operation, o.denyPrincipal, o.denyHost)); {
	case err != nil:
		return err
	case o.principal.Has() && !o.list.Has():
		return jopt.UsageError("The --principal option is only available if --list is set")
	case o.producer.Has() && !o.topic.Has():
		return jopt.UsageError("With --producer you must specify a --topic")
	case o.idempotent.Has() && !o.producer.Has():
		return jopt.UsageError("The --idempotent option is only available if --producer is set")
	case o.consumer.Has() && (!o.topic.Has() || !o.group.Has() || !o.producer.Has() && jopt.Present(o.cluster, o.transactionalID) > 0):
		return jopt.UsageError("With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified.")
	}
	return nil
}

// warnIgnored names the arguments that Kafka accepts without effect. Scripts may rely on that, so they are no error.
func (o *options) warnIgnored(env *tool.Env) {
	o.WarnUnused(env)
	ignored := func(when bool, reason string, options ...*jopt.Option) {
		for _, option := range options {
			if when && option.Has() {
				env.Log("WARN", "option %s has no effect %s", option, reason)
			}
		}
	}
	ignored(!strings.EqualFold(o.patternType.Value(), "literal"), "unless --resource-pattern-type is literal", o.cluster)
	ignored(!o.allowPrincipal.Has(), "without --allow-principal", o.allowHost)
	ignored(!o.denyPrincipal.Has(), "without --deny-principal", o.denyHost)
	ignored(o.list.Has(), "with --list", o.operation)
	ignored(o.remove.Has() && !o.allowPrincipal.Has() && !o.denyPrincipal.Has(), "without a principal: all ACLs of the resources are removed",
		o.operation, o.producer, o.consumer)
	ignored(o.producer.Has() || o.consumer.Has(), "with --producer or --consumer", o.cluster, o.token, o.user)
	ignored(o.producer.Has() && !o.consumer.Has(), "with --producer alone", o.group)
}

// Main runs the tool.
func Main(ctx context.Context, env *tool.Env, args []string) int {
	o := newOptions()
	valueErr := o.Parse(args)
	if valueErr != nil && !jopt.IsValueError(valueErr) {
		return o.Usage(env, tool.Message(valueErr))
	}
	if code, done := o.HelpOrVersion(env); done {
		return code
	}
	err := cmp.Or(o.check(), valueErr)
	if err == nil {
		o.warnIgnored(env)
		err = o.run(ctx, env)
	}
	switch {
	case err == nil:
		return 0
	case errors.As(err, new(jopt.UsageError)):
		return o.Usage(env, err.Error())
	}
	env.Printf("Error while executing ACL command: %s\n%s\n\n", tool.Message(err), tool.Trace(err))
	return 1
}

func (o *options) run(ctx context.Context, env *tool.Env) error {
	client, err := tool.Connect(ctx, env, tool.Target{Servers: o.server.Value(), Controllers: o.controller.Value(), ConfigFile: o.commandConfig.Value()})
	if err != nil {
		return err
	}
	defer client.Close()
	c := &command{options: o, env: env, client: client}
	switch {
	case o.add.Has():
		return c.addACLs(ctx)
	case o.remove.Has():
		return c.removeACLs(ctx)
	}
	return c.listACLs(ctx)
}
