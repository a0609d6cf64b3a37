package replicas

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

type reassignOptions struct {
	generate, execute, verify, cancel, list                     *jopt.Option
	servers, controllers, config, planFile, topicsFile, brokers *jopt.Option
	ignoreRacks, throttle, dirThrottle, timeout                 *jopt.Option
	additional, keepThrottles, keepFactor                       *jopt.Option
}

// Reassign runs kafka-reassign-partitions. As in Kafka, errors go to standard output.
func Reassign(ctx context.Context, env *tool.Env, args []string) int {
	p := jopt.New("This tool helps to move topic partitions between replicas.")
	o := reassignOptions{
		generate:    p.Flag("generate", "Print a plan that moves the topics of --topics-to-move-json-file to --broker-list. It changes nothing."),
		execute:     p.Flag("execute", "Start the plan in --reassignment-json-file."),
		verify:      p.Flag("verify", "Show the progress of the plan in --reassignment-json-file, and remove the throttles once it is complete."),
		cancel:      p.Flag("cancel", "Cancel what is still in progress of the plan in --reassignment-json-file."),
		list:        p.Flag("list", "List the reassignments in progress."),
		servers:     p.String("bootstrap-server", "host:port,...", serversHelp).OptionalArgument(),
		controllers: p.String("bootstrap-controller", "host:port,...", "The controllers to connect to, for --list and --cancel.").OptionalArgument(),
		config:      p.String("command-config", "file", configHelp),
		planFile: p.String("reassignment-json-file", "file", `The plan, as {"version":1, "partitions":[{"topic":"orders", "partition":0, "replicas":[1,2], `+
			`"log_dirs":["any","/data/b"]}]}. log_dirs is optional.`),
		topicsFile:    p.String("topics-to-move-json-file", "file", `The topics for --generate, as {"version":1, "topics":[{"topic":"orders"}]}.`),
		brokers:       p.String("broker-list", "id,...", "The brokers that --generate may use."),
		ignoreRacks:   p.Flag("disable-rack-aware", "Make --generate ignore racks."),
		throttle:      p.Long("throttle", "bytes", "Limit the copying between brokers to this many bytes per second.").Default("-1"),
		dirThrottle:   p.Long("replica-alter-log-dirs-throttle", "bytes", "Limit the copying between log directories to this many bytes per second.").Default("-1"),
		timeout:       p.Long("timeout", "ms", "How long to wait until moves between log directories can start.").Default("10000"),
		additional:    p.Flag("additional", "Allow --execute while reassignments are in progress, also to change their throttle."),
		keepThrottles: p.Flag("preserve-throttles", "Make --verify and --cancel keep the throttles."),
		keepFactor:    p.Flag("disallow-replication-factor-change", "Reject a plan that changes the number of replicas of a partition."),
	}
	err := p.Parse(args)
	if err != nil && !jopt.IsValueError(err) {
		return env.Uncaught(err)
	}
	if code, done := p.HelpOrVersion(env); done {
		return code
	}
	if err := o.validate(); err != nil {
		return p.Usage(env, err.Error())
	}
	p.WarnUnused(env)
	if err == nil {
		err = o.run(ctx, env)
	}
	if err == nil {
		return 0
	}
	if message, ok := errors.AsType[tool.Terse](err); ok {
		env.Println(message.Error())
	} else {
		env.Printf("Error: %s\n%s\n\n", tool.Message(err), tool.Trace(err))
	}
	return 1
}

func (o *reassignOptions) validate() error {
	switch {
	case jopt.Present(o.generate, o.execute, o.verify, o.cancel, o.list) != 1:
		return jopt.UsageError("Command must include exactly one action: --generate, --execute, --verify, --cancel, --list")
	case o.servers.Has() && o.controllers.Has():
		return jopt.UsageError("Please don't specify both --bootstrap-server and --bootstrap-controller")
	case !o.servers.Has() && !o.controllers.Has():
		return jopt.UsageError("Please specify either --bootstrap-server or --bootstrap-controller")
	}
	type options = []*jopt.Option
	action, required, optional := o.list, options{}, options{o.controllers}
	switch {
	case o.generate.Has():
		action, required, optional = o.generate, options{o.topicsFile, o.brokers}, options{o.ignoreRacks}
	case o.execute.Has():
		action, required, optional = o.execute, options{o.planFile}, options{o.additional, o.throttle, o.dirThrottle, o.timeout, o.keepFactor}
	case o.verify.Has():
		action, required, optional = o.verify, options{o.planFile}, options{o.keepThrottles}
	case o.cancel.Has():
		action, required, optional = o.cancel, options{o.planFile}, options{o.controllers, o.keepThrottles, o.timeout}
	}
	if err := jopt.Require(required...); err != nil {
		return err
	}
	all := options{o.controllers, o.planFile, o.topicsFile, o.brokers, o.ignoreRacks, o.throttle, o.dirThrottle, o.timeout, o.additional, o.keepThrottles, o.keepFactor}
	for _, option := range all {
		if option.Has() && !slices.Contains(required, option) && !slices.Contains(optional, option) {
			return jopt.UsageError(fmt.Sprintf(`Option "%s" can't be used with action "%s"`, option, action))
		}
	}
	return nil
}

func (o *reassignOptions) run(ctx context.Context, env *tool.Env) error {
	client, err := tool.Connect(ctx, env, tool.Target{Servers: o.servers.Value(), Controllers: o.controllers.Value(), ConfigFile: o.config.Value()})
	if err != nil {
		return err
	}
	defer client.Close()
	s := session{env, client}
	if o.list.Has() {
		return s.printReassignments(ctx)
	}
	if o.generate.Has() {
		return s.generate(ctx, o)
	}
	switch plan, err := readPlan(env, o.planFile.Value()); {
	case err != nil:
		return err
	case o.execute.Has():
		return s.execute(ctx, plan, o)
	case o.verify.Has():
		return s.verify(ctx, plan, o)
	default:
		return s.cancel(ctx, plan, o)
	}
}

// plural returns the ending of a noun.
func plural(n int) string {
	if n == 1 {
		return ""
	}
	return "s"
}
