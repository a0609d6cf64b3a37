// Package serverstart is kafka-server-start, which runs a node from a server.properties file, and kafka-server-stop.
package serverstart

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/broker/envconfig"
	"github.com/gregor-kafka/gregor/internal/client/console"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/launch"
)

// Name is the name of the tool that Main runs.
const Name = "kafka-server-start"

const usage = "USAGE: " + Name + ".sh [-daemon] server.properties [--override property=value]*"

// Main runs the tool. As in Kafka, the log goes to standard output.
func Main(ctx context.Context, env *tool.Env, args []string) int {
	if len(args) == 0 {
		env.Println(usage)
		return 1
	}
	daemon := args[0] == "-daemon"
	if daemon {
		args = args[1:]
	}
	format := cmp.Or(env.Getenv(launch.LogFormatVariable), launch.TextLog)
	out := launch.NewOutput(env.Stdout, format)
	defer out.Flush()
	logger, err := launch.NewLogger(out, cmp.Or(env.Getenv(launch.LogLevelVariable), launch.DefaultLogLevel), format)
	if err != nil {
		env.Errorln(err.Error())
		return 1
	}
	o, code, done := parse(env, args)
	switch {
	case done:
		return code
	case daemon:
		return startDaemon(env, o.ConfigFile, args)
	}
	o.Logger = logger
	if envconfig.OmitsSecrets(o.ConfigFile) { // the scripts of the container image write such files
		o.Environment = os.Environ()
	}
	launch.Prepare(ctx, o)
	o.Process = &broker.Process{Console: console.InBroker, KeepDeletedTopics: true, DroppedLogLines: out.Dropped}
	supervisor := launch.Supervise(ctx, o.Process, env.Getenv, logger)
	b, err := launch.Start(ctx, o)
	defer func() { supervisor.Close(err) }()
	if err != nil {
		if !errors.Is(err, context.Canceled) {
			logger.Error("Exiting Kafka due to fatal exception", "err", err) // Kafka's words, which scripts search for
		}
		return 1
	}
	launch.Announce(out, format, b)
	supervisor.Ready()
	if err = launch.Wait(ctx, b, o); err != nil {
		return 1
	}
	return 0
}

// parse reads the arguments after -daemon. The first one is always the file. If done is set, the tool ends with code.
func parse(env *tool.Env, args []string) (o gregor.Options, code int, done bool) {
	p := jopt.New(usage)
	override := p.String("override", "property=value", "A setting that takes precedence over the file. It can be repeated.").Repeatable()
	switch {
	case len(args) == 0 || slices.Contains(args, "--help"):
		return o, p.Usage(env, usage), true
	case slices.Contains(args, "--version"):
		env.Println(tool.KafkaVersion)
		return o, 0, true
	case args[0] == "" || strings.HasPrefix(args[0], "-"):
		return o, p.Usage(env, "The first argument must be the server.properties file. "+usage), true
	}
	if err := p.Parse(args[1:]); err != nil {
		return o, env.Failed(err), true
	}
	if len(p.Arguments) > 0 {
		return o, p.Usage(env, "Found non argument parameters: "+strings.Join(p.Arguments, ",")), true
	}
	o.ConfigFile = args[0]
	for _, setting := range override.Values() {
		if !strings.Contains(setting, "=") { // Kafka takes a key alone for an empty value
			setting += "="
		}
		o.Set = append(o.Set, setting)
	}
	return o, 0, false
}
