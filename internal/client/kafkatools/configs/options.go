// Package configs is kafka-configs.
package configs

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// The entity types, as --entity-type spells them.
const (
	topics        = "topics"
	clients       = "clients"
	users         = "users"
	brokers       = "brokers"
	brokerLoggers = "broker-loggers"
	ips           = "ips"
	clientMetrics = "client-metrics"
	groups        = "groups"
)

// A shorthand is an option that stands for an entity type and a name, such as --topic, or for a type's default entity.
type shorthand struct {
	option     *jopt.Option
	entityType string
}

type options struct {
	*jopt.Parser
	server, controller, commandConfig     *jopt.Option
	alter, describe, all                  *jopt.Option
	entityType, entityName, entityDefault *jopt.Option
	add, addFile, remove                  *jopt.Option
	shorthands                            []shorthand

	// types and names describe the entity, and correspond by position. The empty name is the default entity.
	types, names []string
}

func newOptions() *options {
	p := jopt.New("Describes and changes the settings of topics, brokers, loggers, groups and client metrics, the quotas of users, " +
		"clients and IP addresses, and SCRAM credentials.")
	named := func(option, placeholder, entityType string) shorthand {
		return shorthand{p.String(option, placeholder, "Short for --entity-type "+entityType+" --entity-name."), entityType}
	}
	defaults := func(option, entityType string) shorthand {
		return shorthand{p.Flag(option, "Short for --entity-type "+entityType+" --entity-default."), entityType}
	}
	return &options{
		Parser:        p,
		server:        p.String("bootstrap-server", "host:port,...", "The brokers to connect to."),
		controller:    p.String("bootstrap-controller", "host:port,...", "The controllers to connect to, instead of brokers."),
		commandConfig: p.String("command-config", "file", "Client properties, such as the TLS and SASL settings."),

		alter:    p.Flag("alter", "Change the settings of one entity."),
		describe: p.Flag("describe", "Print the dynamic settings of one entity, or of all entities of a type."),
		all:      p.Flag("all", "Also describe static settings and defaults."),

		entityType: p.String("entity-type", "type", "topics, brokers, broker-loggers, groups, client-metrics, users, clients or ips. "+
			"users and clients can be combined.").Repeatable(),
		entityName:    p.String("entity-name", "name", "The name or ID of the entity, once for each --entity-type.").Repeatable(),
		entityDefault: p.Flag("entity-default", "The defaults of all brokers, users, clients or ips, instead of --entity-name."),

		add: p.String("add-config", "k1=v1,k2=[v2,v3]", "The settings to set. Put a value with commas in square brackets. "+
			"A user's password is SCRAM-SHA-256=[iterations=4096,password=...] or SCRAM-SHA-512=[...]."),
		addFile: p.String("add-config-file", "file", "A properties file with the settings to set."),
		remove:  p.String("delete-config", "k1,k2", "The settings to remove.").SeparatedBy(","),

		shorthands: []shorthand{
			named("topic", "name", topics), named("client", "id", clients), named("user", "name", users),
			named("broker", "id", brokers), named("broker-logger", "id", brokerLoggers), named("ip", "address", ips),
			named("client-metrics", "name", clientMetrics), named("group", "id", groups),
			defaults("client-defaults", clients), defaults("user-defaults", users),
			defaults("broker-defaults", brokers), defaults("ip-defaults", ips),
		},
	}
}

// readEntity fills types and names, and reports whether a shorthand was used.
func (o *options) readEntity() (short bool) {
	o.types = o.entityType.Values()
	given := o.entityName.Values()
	for _, option := range o.Order {
		switch option {
		case o.entityName:
			o.names, given = append(o.names, given[0]), given[1:]
		case o.entityDefault:
			o.names = append(o.names, "")
		}
	}
	for _, s := range o.shorthands {
		if s.option.Has() {
			o.types, o.names, short = append(o.types, s.entityType), append(o.names, s.option.Value()), true
		}
	}
	return short
}

func (o *options) hasType(types ...string) bool {
	return slices.ContainsFunc(o.types, func(t string) bool { return slices.Contains(types, t) })
}

// check validates the combination of options, in Kafka's order.
func (o *options) check(ctx context.Context) error {
	if jopt.Present(o.alter, o.describe) != 1 {
		return jopt.UsageError("Command must include exactly one action: --describe, --alter")
	}
	short := o.readEntity()
	if err := cmp.Or(jopt.Exclude(o.describe, o.add, o.remove), o.checkTypes()); err != nil {
		return err
	}
	switch {
	case short && jopt.Present(o.entityType, o.entityName, o.entityDefault) > 0:
		return tool.IllegalArgument("--entity-{type,name,default} should not be used in conjunction with specific entity flags")
	case o.server.Has() && o.controller.Has():
		return tool.IllegalArgument("Only one of --bootstrap-server or --bootstrap-controller can be specified")
	}
	for _, name := range o.names {
		if err := o.checkName(ctx, name); err != nil {
			return err
		}
	}
	return o.checkAction()
}

func (o *options) checkTypes() error {
	var repeated []string
	for i, t := range o.types {
		if slices.Contains(o.types[:i], t) && !slices.Contains(repeated, t) {
			repeated = append(repeated, t)
		}
	}
	if len(repeated) > 0 {
		return tool.IllegalArgument("Duplicate entity type(s) specified: %s", strings.Join(repeated, ","))
	}
	if !o.server.Has() && !o.controller.Has() {
		return tool.IllegalArgument("Either --bootstrap-server or --bootstrap-controller must be specified.")
	}
	known := []string{brokerLoggers, topics, clients, users, brokers, ips, clientMetrics, groups}
	for _, t := range o.types {
		if !slices.Contains(known, t) {
			return tool.IllegalArgument("Invalid entity type %s, the entity type must be one of %s with a --bootstrap-server or --bootstrap-controller argument",
				t, strings.Join(known, ", "))
		}
	}
	switch userAndClient := len(o.types) == 2 && o.hasType(users) && o.hasType(clients); {
	case len(o.types) == 0:
		return tool.IllegalArgument("At least one entity type must be specified")
	case len(o.types) > 1 && !userAndClient:
		return tool.IllegalArgument("Only 'users' and 'clients' entity types may be specified together")
	}
	return nil
}

func (o *options) checkName(ctx context.Context, name string) error {
	switch {
	case name == "":
	case o.hasType(brokers, brokerLoggers):
		if _, err := tool.ParseInt(name); err != nil {
			return tool.IllegalArgument("The entity name for %s must be a valid integer broker id, but it is: %s", o.types[0], name)
		}
	case o.hasType(ips):
		if _, err := net.DefaultResolver.LookupHost(ctx, strings.Trim(name, "[]")); err != nil {
			return tool.IllegalArgument("The entity name for ips must be a valid IP or resolvable host, but it is: %s", name)
		}
	}
	return nil
}

func (o *options) checkAction() error {
	types := strings.Join(o.types, ",")
	hasName := slices.ContainsFunc(o.names, func(name string) bool { return name != "" })
	hasDefaults := o.hasType(users, clients, brokers, ips)
	if o.describe.Has() {
		switch {
		case o.entityDefault.Has() && !hasDefaults:
			return tool.IllegalArgument("--entity-default must not be specified with --describe of %s", types)
		case o.hasType(brokerLoggers) && !hasName:
			return tool.IllegalArgument("An entity name must be specified with --describe of %s", types)
		}
		return nil
	}
	switch {
	case hasDefaults && len(o.names) == 0:
		return tool.IllegalArgument("An entity-name or default entity must be specified with --alter of users, clients, brokers or ips")
	case !hasDefaults && !hasName:
		return tool.IllegalArgument("An entity name must be specified with --alter of %s", types)
	case o.add.Has() && o.addFile.Has():
		return tool.IllegalArgument("Only one of --add-config or --add-config-file must be specified")
	case jopt.Present(o.add, o.addFile, o.remove) == 0:
		return tool.IllegalArgument("At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter")
	case len(o.types) != len(o.names):
		return tool.IllegalArgument("An entity name must be specified for every entity type")
	}
	return nil
}

// A command is one run of the tool.
type command struct {
	*options
	env    *tool.Env
	client *tool.Client
	out    *bufio.Writer
}

// Main runs the tool.
func Main(ctx context.Context, env *tool.Env, args []string) int {
	o := newOptions()
	err := o.Parse(args)
	if err == nil {
		if code, done := o.HelpOrVersion(env); done {
			return code
		}
		err = o.run(ctx, env)
	}
	if err == nil {
		return 0
	}
	if errors.As(err, new(jopt.UsageError)) {
		return o.Usage(env, err.Error())
	}
	if e := tool.AsException(err); isMisuse(e) {
		env.Errorln(e.Message)
	} else {
		env.Errorln("Error while executing config command with args '" + strings.Join(args, " ") + "'\n" + tool.Trace(err))
	}
	return 1
}

// isMisuse reports whether Kafka prints only the message of an exception.
func isMisuse(e *tool.Exception) bool {
	return e.Class == tool.IllegalArgumentException || e.Class == tool.NumberFormatException || strings.HasPrefix(e.Class, "joptsimple.") ||
		e.Code == kerr.UnsupportedVersion.Code || e.Code == kerr.InvalidConfig.Code || e.Code == kerr.InvalidTopicException.Code
}

func (o *options) run(ctx context.Context, env *tool.Env) error {
	if err := o.check(ctx); err != nil {
		return err
	}
	o.WarnUnused(env)
	client, err := tool.Connect(ctx, env, tool.Target{Servers: o.server.Value(), Controllers: o.controller.Value(), ConfigFile: o.commandConfig.Value()})
	if err != nil {
		return err
	}
	defer client.Close()
	c := &command{o, env, client, bufio.NewWriter(env.Stdout)}
	switch {
	case o.alter.Has():
		err = c.alterEntity(ctx)
	case o.hasType(users, clients, ips):
		err = c.describeQuotasAndCredentials(ctx)
	default:
		err = c.describeResources(ctx)
	}
	return cmp.Or(err, c.out.Flush())
}
