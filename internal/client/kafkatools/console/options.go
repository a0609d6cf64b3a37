package console

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// sessionOptions are the options of both consumers. Each tool adds its own form of group and timeout.
type sessionOptions struct {
	*jopt.Parser
	servers, topic, group, limit, timeout, events    *jopt.Option
	formatter, formatterConfig, keyClass, valueClass *jopt.Option
	config, property, formatterProperty              renamed
}

// newSessionOptions adds the options to p. deprecatedConfig is the tool's earlier name of --command-config.
func newSessionOptions(p *jopt.Parser, deprecatedConfig string) *sessionOptions {
	return &sessionOptions{
		Parser:          p,
		servers:         p.String("bootstrap-server", "host:port", "REQUIRED: The brokers to connect to, separated by commas."),
		topic:           p.String("topic", "topic", "The topic to read."),
		limit:           p.Int("max-messages", "count", "Exit after this many records."),
		formatter:       p.String("formatter", "class", "One of the formatters in "+formatterPackage+"*.").Default(formatterPackage + "DefaultMessageFormatter"),
		formatterConfig: p.String("formatter-config", "file", "A file with formatter properties, which --formatter-property overrides."),
		keyClass:        p.String("key-deserializer", "class", "One of the deserializers in "+deserializerPackage+"*, for keys."),
		valueClass:      p.String("value-deserializer", "class", "One of the deserializers in "+deserializerPackage+"*, for values."),
		events:          p.Flag("enable-systest-events", "Print shutdown_complete at the end."),
		config:          rename(p, "command-config", deprecatedConfig, "file", "A file with consumer properties, which --command-property overrides."),
		property:        rename(p, "command-property", "consumer-property", "key=value", "A consumer property.").repeatable(),
		formatterProperty: rename(p, "formatter-property", "property", "key=value", "What to print: print.timestamp, print.partition, "+
			"print.offset, print.delivery, print.headers, print.key, print.value, key.separator, line.separator, headers.separator, null.literal, "+
			"key.deserializer, value.deserializer and headers.deserializer.").repeatable(),
	}
}

// parse reads the command line, and reports whether the tool is done.
func (o *sessionOptions) parse(env *tool.Env, args []string) (code int, done bool) {
	if err := o.Parse(args); jopt.IsValueError(err) {
		return env.Uncaught(err), true
	} else if err != nil {
		return o.Usage(env, tool.Message(err)), true
	}
	return o.HelpOrVersion(env)
}

// clientProperties returns the consumer properties, with group.id set if the command line or the file names a group.
func (o *sessionOptions) clientProperties(env *tool.Env) (*settings, error) {
	if err := cmp.Or(notBoth(o.property.deprecated, o.property.current), notBoth(o.config.deprecated, o.config.current)); err != nil {
		return nil, err
	}
	o.property.warn(env, "Option")
	o.config.warn(env, "Option")
	p, err := loadSettings(o.config.used())
	if err != nil {
		return nil, err
	}
	groups := slices.Clone(o.group.Values())
	for _, arguments := range [][]string{nil, o.property.used().Values()} { // the file alone, then with the arguments
		p.add(arguments)
		if id, ok := p.values["group.id"]; ok && !slices.Contains(groups, id) {
			groups = append(groups, id)
		}
	}
	if len(groups) > 1 {
		return nil, jopt.UsageError("The group ids provided in different places (directly using '--group', via '--consumer-property', or via '" +
			dashed(o.config.deprecated) + "') do not match. Detected group ids: '" + strings.Join(tool.HashOrder(groups, tool.StringHash), "', '") + "'")
	}
	p.override("group.id", o.group)
	return p, nil
}

func (o *sessionOptions) target() tool.Target {
	return tool.Target{Servers: o.servers.Value(), ConfigFile: o.config.used().Value(), Properties: o.property.used().Values()}
}

func (o *sessionOptions) newFormatter(env *tool.Env) (formatter, error) {
	if err := notBoth(o.formatterProperty.deprecated, o.formatterProperty.current); err != nil {
		return nil, err
	}
	o.formatterProperty.warn(env, "Option")
	p, err := loadSettings(o.formatterConfig)
	if err != nil {
		return nil, err
	}
	for key, class := range map[string]*jopt.Option{"key.deserializer": o.keyClass, "value.deserializer": o.valueClass} {
		if class.Value() != "" {
			p.override(key, class)
		}
	}
	p.add(o.formatterProperty.used().Values())
	return newFormatter(o.formatter.Value(), p, isTerminal(env.Stdout))
}

func (o *sessionOptions) newSession(env *tool.Env) *session {
	s := &session{env: env, log: &logger{env: env}, topic: o.topic.Value(), limit: -1, idleTimeout: math.MaxInt64}
	if o.limit.Has() && o.limit.Int() != -1 {
		s.limit = max(o.limit.Long(), 0)
	}
	if ms := o.timeout.Long(); o.timeout.Has() && ms >= 0 && ms < math.MaxInt64/int64(time.Millisecond) {
		s.idleTimeout = time.Duration(ms) * time.Millisecond
	}
	return s
}

// run creates the formatter, calls open to create the client, runs the session and returns the exit code.
func (o *sessionOptions) run(ctx context.Context, s *session, open func() error) int {
	var err error
	if s.format, err = o.newFormatter(s.env); err != nil {
		return reportMisuse(s.env, o.Parser, err, func(err error) int { return o.Usage(s.env, tool.Message(err)) })
	}
	o.WarnUnused(s.env)
	if err = open(); err == nil {
		err = s.run(ctx)
		if o.events.Has() {
			s.env.Println("shutdown_complete")
		}
	}
	if err != nil {
		return reportMisuse(s.env, o.Parser, err, func(err error) int {
			s.log.error("Unknown error when running consumer: ", err)
			return 1
		})
	}
	return exitCode(ctx)
}
