package replicas

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// electionTimeout is this tool's default of default.api.timeout.ms.
const electionTimeout = 30 * time.Second

type electionOptions struct {
	servers, oldConfig, config, file, topic, partition, all, kind *jopt.Option
}

// LeaderElection runs kafka-leader-election.
func LeaderElection(ctx context.Context, env *tool.Env, args []string) int {
	p := jopt.New("This tool attempts to elect a new leader for a set of topic partitions. The type of elections supported are preferred replicas and unclean replicas.")
	o := electionOptions{
		servers:   p.String("bootstrap-server", "host:port,...", serversHelp+" Required."),
		oldConfig: p.String("admin.config", "file", "Deprecated: the same as --command-config."),
		config:    p.String("command-config", "file", configHelp),
		file:      p.String("path-to-json-file", "file", `The partitions, as {"partitions":[{"topic":"orders","partition":0}]}.`),
		topic:     p.String("topic", "name", "The topic of a single partition."),
		partition: p.Int("partition", "number", "With --topic: the partition."),
		all:       p.Flag("all-topic-partitions", "Hold the election in all partitions that need it."),
		kind: p.String("election-type", "type", "preferred moves the leadership to the first replica. unclean gives a partition without a leader "+
			"to a replica that is not in sync, which can lose records. Required."),
	}
	if err := p.Parse(args); err != nil {
		return env.Failed(err)
	}
	if code, done := p.HelpOrVersion(env); done {
		return code
	}
	if err := jopt.Exclude(o.oldConfig, o.config); err != nil {
		return p.Usage(env, err.Error())
	}
	p.WarnUnused(env)
	return env.Exit(o.run(ctx, env))
}

func (o *electionOptions) validate() error {
	var missing []string
	if !o.servers.Has() {
		missing = append(missing, "bootstrap-server")
	}
	if !o.kind.Has() {
		missing = append(missing, "election-type")
	}
	switch kind := strings.ToUpper(o.kind.Value()); {
	case missing != nil:
		return tool.Throw(commandFailed, "Missing required option(s): %s", strings.Join(missing, ", "))
	case jopt.Present(o.topic, o.all, o.file) != 1:
		return tool.Throw(commandFailed, "One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file")
	case o.topic.Has() && !o.partition.Has():
		return tool.Throw(commandFailed, "Missing required option(s): partition")
	case o.partition.Has() && !o.topic.Has():
		return tool.Throw(commandFailed, "Option partition is only allowed if topic is used")
	case kind != "PREFERRED" && kind != "UNCLEAN":
		return &tool.Exception{Class: "joptsimple.OptionArgumentConversionException", Message: "Cannot parse argument '" + o.kind.Value() + "' of option election-type",
			Cause: tool.Throw("joptsimple.ValueConversionException", "Value [%s] is not one of [[PREFERRED,UNCLEAN]]", o.kind.Value())}
	}
	return nil
}

func (o *electionOptions) run(ctx context.Context, env *tool.Env) error {
	err := o.validate()
	var partitions []tool.Partition // nil for all
	switch {
	case err != nil:
	case o.topic.Has():
		partitions = []tool.Partition{{Topic: o.topic.Value(), Number: o.partition.Int()}}
	case o.file.Has():
		partitions, err = readElection(env, o.file.Value())
	}
	if err != nil {
		return err
	}
	if o.oldConfig.Has() {
		env.Println("Option --admin.config has been deprecated and will be removed in a future version. Use --command-config instead.")
		o.config = o.oldConfig
	}
	client, err := tool.Connect(ctx, env, tool.Target{Servers: o.servers.Value(), ConfigFile: o.config.Value()})
	if err != nil {
		return err
	}
	defer client.Close()
	if _, ok := client.Config.Get("default.api.timeout.ms"); !ok {
		client.APITimeout = max(electionTimeout, client.RequestTimeout)
	}
	return session{env, client}.elect(ctx, strings.ToUpper(o.kind.Value()), partitions)
}

// readElection returns the partitions in a file. The result is not nil if the file has none.
func readElection(env *tool.Env, path string) ([]tool.Partition, error) {
	d, invalid, err := readJSON(env, path)
	switch {
	case err != nil:
		return nil, tool.Wrap(tool.RuntimeException, err)
	case invalid != nil:
		env.Log("WARN", "%s", tool.Message(invalid))
		return nil, tool.Throw(operationFailed, "Replica election data is empty")
	}
	partitions, list := []tool.Partition{}, d.object(d.root)["partitions"]
	for _, o := range d.objects(list) {
		partitions = append(partitions, d.partition(o))
	}
	switch repeated := duplicates(partitions, tool.Partition.Hash); {
	case d.err != nil:
		return nil, tool.Wrap(tool.RuntimeException, d.err)
	case list == nil:
		return nil, tool.Throw(operationFailed, `Replica election data is missing "partitions" field`)
	case len(repeated) > 0:
		return nil, tool.Throw(operationFailed, "Replica election data contains duplicate partitions: %s", tool.List(repeated))
	}
	return partitions, nil
}

// elect holds an election in the given partitions, or in all for nil.
func (s session) elect(ctx context.Context, kind string, partitions []tool.Partition) error {
	req := kmsg.NewPtrElectLeadersRequest()
	req.TimeoutMillis = s.client.TimeoutMillis()
	if kind == "UNCLEAN" {
		req.ElectionType = 1
	}
	if partitions != nil {
		req.Topics = []kmsg.ElectLeadersRequestTopic{}
	}
	for name, numbers := range tool.ByTopic(partitions) {
		req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: name, Partitions: numbers})
	}
	resp, err := tool.ToController(ctx, s.client.Call("electLeaders"), req, func(r *kmsg.ElectLeadersResponse) (int16, *string) { return r.ErrorCode, nil })
	switch {
	case err == nil:
		return s.printElection(kind, resp)
	case errors.Is(err, kerr.RequestTimedOut):
		err = &tool.Exception{Class: commandFailed, Message: "Timeout waiting for election results", Cause: err}
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		err = tool.Throw(commandFailed, "Not authorized to perform leader election")
	default:
		return tool.Wrap(tool.RuntimeException, tool.Execution(err))
	}
	s.env.Println(tool.Message(err))
	return err
}

func (s session) printElection(kind string, resp *kmsg.ElectLeadersResponse) error {
	var elected, unchanged, failed []tool.Partition
	errs := map[tool.Partition]error{}
	for _, t := range resp.Topics {
		for _, r := range t.Partitions {
			switch p := (tool.Partition{Topic: t.Topic, Number: r.Partition}); r.ErrorCode {
			case 0:
				elected = append(elected, p)
			case kerr.ElectionNotNeeded.Code:
				unchanged = append(unchanged, p)
			default:
				failed, errs[p] = append(failed, p), tool.ErrorForCode(r.ErrorCode, r.ErrorMessage)
			}
		}
	}
	if elected != nil {
		s.env.Printf("Successfully completed leader election (%s) for partitions %s\n", kind, tool.Join(tool.HashOrder(elected, tool.Partition.Hash), ", "))
	}
	if unchanged != nil {
		s.env.Printf("Valid replica already elected for partitions %s\n", tool.Join(tool.HashOrder(unchanged, tool.Partition.Hash), ", "))
	}
	if failed == nil {
		return nil
	}
	// Kafka attaches the errors to its exception, so they appear on both streams.
	summary := tool.Throw(commandFailed, "%d replica(s) could not be elected", len(failed))
	trace := tool.Message(summary) + "\n" + tool.Trace(summary)
	var suppressed strings.Builder
	for _, p := range tool.HashOrder(failed, tool.Partition.Hash) {
		s.env.Printf("Error completing leader election (%s) for partition: %s: %v\n", kind, p, errs[p])
		suppressed.WriteString("\n\tSuppressed: " + errs[p].Error())
	}
	return tool.Terse(trace + suppressed.String())
}
