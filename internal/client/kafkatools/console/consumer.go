package console

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

type consumerOptions struct {
	*sessionOptions
	include, whitelist, partition, offset *jopt.Option
	isolation, fromBeginning, skipErrors  *jopt.Option
}

func newConsumerOptions() *consumerOptions {
	p := jopt.New("Reads records from topics and prints them.")
	o := &consumerOptions{
		sessionOptions: newSessionOptions(p, "consumer.config"),
		include:        p.String("include", "regex", "Read all topics whose whole name matches this RE2 expression."),
		whitelist:      p.String("whitelist", "regex", "").Hidden(),
		partition:      p.Int("partition", "number", "Read one partition of --topic, without joining a group."),
		offset:         p.String("offset", "offset", "Where to start in --partition: a number, earliest or latest.").Default("latest"),
		isolation:      p.String("isolation-level", "level", "read_committed omits aborted and open transactions.").Default("read_uncommitted"),
		fromBeginning:  p.Flag("from-beginning", "Start at the first record where the group has no committed offset."),
		skipErrors:     p.Flag("skip-message-on-error", "Continue after a record that cannot be formatted."),
	}
	o.group = p.String("group", "group", "The group to join. Offsets are committed only if a group is given.")
	o.timeout = p.Long("timeout-ms", "ms", "Exit if no record arrives for this long.")
	return o
}

// Consumer runs kafka-console-consumer.
func Consumer(ctx context.Context, env *tool.Env, args []string) int {
	o := newConsumerOptions()
	if code, done := o.parse(env, args); done {
		return code
	}
	p, err := o.properties(env)
	if err != nil {
		return reportMisuse(env, o.Parser, err, env.Uncaught)
	}
	if reset := p.text("auto.offset.reset", "earliest"); o.fromBeginning.Has() && reset != "earliest" {
		env.Errorln("Can't simultaneously specify --from-beginning and 'auto.offset.reset=" + reset + "', please remove one option")
		return 1
	}
	s := o.newSession(env)
	s.skipErrors = o.skipErrors.Has()
	if s.offset, err = o.startOffset(); err != nil {
		return o.Usage(env, tool.Message(err))
	}
	return o.run(ctx, s, func() error { return o.open(ctx, s, p) })
}

func (o *consumerOptions) pattern() *jopt.Option {
	if o.whitelist.Has() {
		return o.whitelist
	}
	return o.include
}

// properties checks the options, and returns the consumer properties.
func (o *consumerOptions) properties(env *tool.Env) (*settings, error) {
	err := cmp.Or(notBoth(o.include, o.whitelist), jopt.ExactlyOne(o.topic, o.pattern()))
	switch {
	case err != nil:
	case o.partition.Has() && !o.topic.Has():
		err = jopt.UsageError("The topic is required when partition is specified.")
	case o.partition.Has() && o.fromBeginning.Has() && o.offset.Has():
		err = jopt.UsageError("Options from-beginning and offset cannot be specified together.")
	case o.offset.Has() && !o.partition.Has():
		err = jopt.UsageError("The partition is required when offset is specified.")
	}
	if err = cmp.Or(err, jopt.Require(o.servers)); err != nil {
		return nil, err
	}
	p, err := o.clientProperties(env)
	if err != nil {
		return nil, err
	}
	if p.has("group.id") && o.partition.Has() {
		return nil, jopt.UsageError("Options group and partition cannot be specified together.")
	}
	p.override("isolation.level", o.isolation)
	return p, nil
}

// startOffset returns the offset for --partition, or the timestamp that stands for one end of the log.
func (o *consumerOptions) startOffset() (int64, error) {
	text := o.offset.Value()
	switch {
	case o.fromBeginning.Has() || strings.EqualFold(text, "earliest"):
		return tool.EarliestTimestamp, nil
	case strings.EqualFold(text, "latest"):
		return tool.LatestTimestamp, nil
	}
	if n, err := tool.ParseLong(text); err == nil && n >= 0 {
		return n, nil
	}
	return 0, jopt.UsageError("The provided offset value '" + text + "' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long.")
}

// open converts the consumer properties and creates the client of a session.
func (o *consumerOptions) open(ctx context.Context, s *session, p *settings) error {
	if o.partition.Has() {
		s.partition = new(o.partition.Int())
	}
	opts, protocol := s.configure(p, "console-consumer", o.fromBeginning.Has())
	if p.err != nil {
		return p.err
	}
	if s.partition == nil && protocol == "classic" {
		s.env.Errorln("The consumer rebalance protocol (KIP-848) is production-ready! Set group.protocol=consumer to try it out. " +
			"See https://kafka.apache.org/documentation/#consumer_rebalance_protocol")
	}
	topics, err := subscription(p, o.topic, o.pattern())
	if err != nil {
		return err
	}
	return s.connect(ctx, o.target(), append(opts, topics...))
}

// configure applies the consumer properties to a session, and returns the options of its client and its group protocol.
func (s *session) configure(p *settings, clientID string, fromBeginning bool) (opts []kgo.Opt, protocol string) {
	s.committed = p.oneOf("isolation.level", "read_uncommitted", "read_committed", "read_uncommitted") == "read_committed"
	s.reset = resetPolicy(p, fromBeginning)
	s.createTopic = p.boolean("allow.auto.create.topics", true)
	if p.boolean("enable.auto.commit", p.has("group.id")) && s.partition == nil {
		s.commitInterval = max(p.millis("auto.commit.interval.ms", 5000), 10*time.Millisecond)
	}
	s.group = p.word("group.id", newGroup("console-consumer-"))
	opts = append(p.clientOptions(s.log, clientID), s.fetchOptions(p)...)
	protocol = strings.ToLower(p.word("group.protocol", "classic"))
	switch {
	case protocol != "classic" && protocol != "consumer":
		p.invalid("group.protocol", "String must be one of (case insensitive): CONSUMER, CLASSIC")
	case s.partition != nil:
	case s.group == "":
		p.fail(&tool.Exception{Class: tool.KafkaException, Message: "Failed to construct kafka consumer",
			Cause: tool.Throw(tool.KafkaErrors+"InvalidGroupIdException", "The configured group.id should not be an empty string or whitespace.")})
	default:
		opts = append(opts, s.groupOptions(p, protocol == "consumer")...)
	}
	return opts, protocol
}

func (s *session) connect(ctx context.Context, target tool.Target, opts []kgo.Opt) (err error) {
	s.ready, s.positions = make(chan struct{}), map[tool.Partition]kgo.EpochOffset{}
	defer close(s.ready)
	s.client, err = connect(ctx, s.env, "kafka consumer", target, opts)
	return err
}

// newGroup returns a name for the group of a consumer that was given none.
func newGroup(prefix string) string { return fmt.Sprint(prefix, rand.IntN(100_000)) }

const emptyTopic = "Topic collection to subscribe to cannot contain null or empty topic"

// subscription returns the options for --include. A session adds a single topic once that topic exists.
func subscription(p *settings, topic, pattern *jopt.Option) ([]kgo.Opt, error) {
	switch {
	case topic.Has() && strings.TrimSpace(topic.Value()) == "":
		return nil, tool.IllegalArgument(emptyTopic)
	case topic.Has():
		return nil, nil
	case !p.boolean("exclude.internal.topics", true):
		return nil, &unsupportedError{"exclude.internal.topics=false with --include", "read an internal topic with --topic"}
	}
	re, err := tool.Pattern(pattern.Value())
	if err != nil {
		return nil, patternError(err)
	}
	// An exclusion makes the client match the names under both group protocols, as Kafka's tool does.
	return []kgo.Opt{kgo.ConsumeRegex(), kgo.ConsumeTopics(re.String()), kgo.ConsumeExcludeTopics("^$")}, p.err
}

func patternError(err error) error {
	return tool.Throw("java.util.regex.PatternSyntaxException", "%v (gregor uses RE2, which has no lookaround and no backreferences)", err)
}

// noReset is the reset policy "none".
const noReset = math.MinInt64

// resetPolicy returns the timestamp at which a partition without a valid offset starts, or noReset.
func resetPolicy(p *settings, fromBeginning bool) func() int64 {
	policy := p.word("auto.offset.reset", map[bool]string{true: "earliest", false: "latest"}[fromBeginning])
	if timestamp, ok := map[string]int64{"earliest": tool.EarliestTimestamp, "latest": tool.LatestTimestamp, "none": noReset}[policy]; ok {
		return func() int64 { return timestamp }
	}
	duration, ok := strings.CutPrefix(policy, "by_duration:")
	millis, err := tool.DurationMillis(duration)
	if !ok || err != nil || millis < 0 {
		p.invalid("auto.offset.reset", "Invalid value `"+policy+"` for configuration auto.offset.reset. "+
			"The value must be either 'earliest', 'latest', 'none' or of the format 'by_duration:<PnDTnHnMn.nS.>'.")
	}
	return func() int64 { return max(time.Now().UnixMilli()-millis, 0) }
}

func (s *session) fetchOptions(p *settings) []kgo.Opt {
	reset := map[int64]kgo.Offset{
		tool.EarliestTimestamp: kgo.NewOffset().AtStart(), tool.LatestTimestamp: kgo.NewOffset().AtEnd(), noReset: kgo.NoResetOffset(),
	}
	offset, ok := reset[s.reset()]
	if !ok {
		offset = kgo.NewOffset().AfterMilli(s.reset())
	}
	opts := []kgo.Opt{
		// Markers advance the position, and franz-go would retry a corrupt batch forever.
		kgo.KeepControlRecords(), kgo.KeepRetryableFetchErrors(), kgo.ConsumeResetOffset(offset),
	}
	if s.committed {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	return append(opts, p.fetchOptions(500)...)
}

func (s *session) groupOptions(p *settings, serverSide bool) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.ConsumerGroup(s.group), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.OnOffsetsFetched(s.fetched), kgo.AdjustFetchOffsetsFn(s.assigned), kgo.OnPartitionsRevoked(s.revoked), kgo.OnPartitionsLost(s.lost),
		kgo.RebalanceTimeout(max(p.millis("max.poll.interval.ms", 300_000), 100*time.Millisecond)),
	}
	if id := p.word("group.instance.id", ""); id != "" {
		opts = append(opts, kgo.InstanceID(id))
	}
	if serverSide {
		assignor := map[string]kgo.GroupBalancer{"uniform": kgo.StickyBalancer(), "range": kgo.RangeBalancer()}[p.word("group.remote.assignor", "uniform")]
		if assignor == nil {
			p.reject("group.remote.assignor", "use uniform or range")
		}
		return append(opts, kgo.ServerSideBalancer(), kgo.Balancers(assignor))
	}
	known := map[string]kgo.GroupBalancer{
		"RangeAssignor": kgo.RangeBalancer(), "RoundRobinAssignor": kgo.RoundRobinBalancer(),
		"StickyAssignor": kgo.StickyBalancer(), "CooperativeStickyAssignor": kgo.CooperativeStickyBalancer(),
	}
	var assignors []kgo.GroupBalancer
	for class := range strings.SplitSeq(p.word("partition.assignment.strategy", "RangeAssignor,CooperativeStickyAssignor"), ",") {
		assignor := known[strings.TrimPrefix(strings.TrimSpace(class), "org.apache.kafka.clients.consumer.")]
		if assignor == nil {
			p.fail(&unsupportedError{"the assignor " + class, "it cannot load Java classes; use one of Kafka's own assignors"})
		}
		assignors = append(assignors, assignor)
	}
	return append(opts, kgo.Balancers(assignors...),
		kgo.SessionTimeout(p.millis("session.timeout.ms", 45_000)), kgo.HeartbeatInterval(p.millis("heartbeat.interval.ms", 3000)))
}
