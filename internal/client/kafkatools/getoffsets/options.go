// Package getoffsets is kafka-get-offsets.
package getoffsets

import (
	"cmp"
	"context"
	"errors"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// terseException is the class of the errors of which Kafka prints only the message.
const terseException = "org.apache.kafka.tools.TerseException"

type options struct {
	*jopt.Parser
	server, brokerList, commandConfig                         *jopt.Option
	topic, partitions, topicPartitions, time, excludeInternal *jopt.Option
}

func newOptions() *options {
	p := jopt.New("Prints an offset of each partition, as topic:partition:offset.")
	return &options{
		Parser:        p,
		server:        p.String("bootstrap-server", "host:port,...", "The brokers to connect to. Required."),
		brokerList:    p.String("broker-list", "host:port,...", "").Hidden(),
		commandConfig: p.String("command-config", "file", "Client properties, such as the TLS and SASL settings."),
		topic:         p.String("topic", "topic", "A regular expression for the topics. The default is all topics."),
		partitions:    p.String("partitions", "0,1,...", "The partitions of each topic. The default is all partitions."),
		topicPartitions: p.String("topic-partitions", "a:1,b:0-3,c,:5-", "Instead of --topic and --partitions, a list of topic:partitions. "+
			"The topic is a regular expression. The partitions are a number, or a range that excludes its end. Every part can be omitted."),
		time: p.String("time", "time", "A time in milliseconds since 1970, for the first offset at or after it; or latest (-1), earliest (-2), "+
			"max-timestamp (-3), earliest-local (-4), latest-tiered (-5) or earliest-pending-upload (-6). "+
			"A partition without such an offset is omitted.").Default("latest"),
		excludeInternal: p.Flag("exclude-internal-topics", "Omit internal topics such as __consumer_offsets."),
	}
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
	} else if !jopt.IsValueError(err) {
		err = tool.Throw(terseException, "%s", tool.Message(err))
	}
	switch {
	case err == nil:
		return 0
	case errors.As(err, new(jopt.UsageError)):
		return o.Usage(env, err.Error())
	}
	env.Errorln("Error occurred: " + tool.Message(err))
	if tool.AsException(err).Class != terseException {
		env.Errorln(tool.Trace(err))
	}
	return 1
}

func (o *options) run(ctx context.Context, env *tool.Env) error {
	server := o.server
	if !server.Has() && o.brokerList.Has() {
		server = o.brokerList
	}
	if err := jopt.Require(server); err != nil {
		return err
	}
	if err := checkAddresses(server.Value()); err != nil {
		return err
	}
	if o.topicPartitions.Has() && jopt.Present(o.topic, o.partitions) > 0 {
		return tool.Throw(terseException, "--topic-partitions cannot be used with --topic or --partitions")
	}
	timestamp, err := parseTime(o.time.Value())
	if err != nil {
		return err
	}
	rules, err := o.rules()
	if err != nil {
		return err
	}
	o.WarnUnused(env)
	client, err := tool.Connect(ctx, env, tool.Target{
		Servers: server.Value(), ConfigFile: o.commandConfig.Value(), Properties: []string{"client.id=GetOffsetShell"},
	})
	if err != nil {
		return err
	}
	defer client.Close()
	q := &query{client: client, rules: rules, timestamp: timestamp, excludeInternal: o.excludeInternal.Has()}
	return q.run(ctx, env)
}

func checkAddresses(list string) error {
	if strings.TrimSpace(list) == "" {
		return jopt.UsageError("Error while validating the bootstrap address\n")
	}
	for _, address := range tool.Split(list, ",") {
		if host := strings.TrimRight(address, "0123456789"); host == address || !strings.HasSuffix(host, ":") {
			return jopt.UsageError("Please provide valid host:port like host1:9091,host2:9092\n")
		}
	}
	return nil
}

// parseTime returns the timestamp for ListOffsets, in which negative values have special meanings.
func parseTime(text string) (int64, error) {
	names := []string{"latest", "earliest", "max-timestamp", "earliest-local", "latest-tiered", "earliest-pending-upload"}
	if i := slices.Index(names, text); i >= 0 {
		return int64(-1 - i), nil
	}
	timestamp, err := tool.ParseLong(text)
	if err != nil {
		return 0, tool.Throw(terseException, "Malformed time argument %s. Please use -1 or latest / -2 or earliest / -3 or max-timestamp / "+
			"-4 or earliest-local / -5 or latest-tiered / -6 or earliest-pending-upload, or a specified long format timestamp", text)
	}
	return timestamp, nil
}

// A rule selects the partitions from low up to but excluding high, of the topics that match.
type rule struct {
	topics    *regexp.Regexp
	low, high int64
}

// rules returns the rules of the command line. A partition is selected if any of them selects it.
func (o *options) rules() (rules []rule, _ error) {
	if o.topicPartitions.Has() {
		for _, text := range tool.Split(o.topicPartitions.Value(), ",") {
			r, err := parseRule(text)
			if err != nil {
				return nil, err
			}
			rules = append(rules, r)
		}
		return rules, nil
	}
	expression := ".*"
	if o.topic.Has() {
		expression = o.topic.Value()
	}
	topics, err := tool.TopicFilter(expression)
	if err != nil || o.partitions.Value() == "" {
		return []rule{{topics, 0, math.MaxInt64}}, err
	}
	for _, text := range tool.Split(o.partitions.Value(), ",") {
		n, err := tool.ParseInt(text)
		if err != nil {
			return nil, tool.Throw(terseException, "--partitions expects a comma separated list of numeric partition ids, but received: %s", o.partitions.Value())
		}
		rules = append(rules, rule{topics, int64(n), int64(n) + 1})
	}
	return rules, nil
}

// parseRule reads TOPIC, TOPIC:N or TOPIC:LOW-HIGH, in which every part may be empty.
func parseRule(text string) (rule, error) {
	topics, partitions, _ := strings.Cut(text, ":")
	low, high, isRange := strings.Cut(partitions, "-")
	if strings.Trim(low+high, "0123456789") != "" {
		return rule{}, tool.Wrap(tool.RuntimeException, tool.Throw(terseException, "Invalid rule specification: %s", text))
	}
	filter, err := tool.TopicFilter(cmp.Or(topics, ".*"))
	first, lowErr := tool.ParseInt(cmp.Or(low, "0"))
	end, highErr := tool.ParseInt(cmp.Or(high, "2147483647"))
	r := rule{filter, int64(first), int64(end)}
	if low != "" && !isRange {
		r.high = r.low + 1
	}
	return r, cmp.Or(err, lowErr, highErr)
}
