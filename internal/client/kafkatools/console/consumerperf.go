package console

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/loadgen"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

type consumerPerfOptions struct {
	*jopt.Parser
	servers, topic, include, group, fromLatest, fetchSize, bufferSize, property *jopt.Option
	timeout, detailed, interval, dateFormat, hideHeader, metrics                *jopt.Option
	records, config                                                             renamed
}

func newConsumerPerfOptions() *consumerPerfOptions {
	p := jopt.New("Reads records from topics, and reports the throughput.")
	return &consumerPerfOptions{
		Parser:     p,
		servers:    p.String("bootstrap-server", "host:port", "REQUIRED: The brokers to connect to, separated by commas."),
		topic:      p.String("topic", "topic", "The topic to read."),
		include:    p.String("include", "regex", "Read all topics whose whole name matches this RE2 expression."),
		group:      p.String("group", "group", "The group to join. By default, a new one."),
		fromLatest: p.Flag("from-latest", "Start at the end of the log where the group has no committed offset."),
		fetchSize:  p.Int("fetch-size", "bytes", "Sets max.partition.fetch.bytes.").Default("1048576"),
		bufferSize: p.Int("socket-buffer-size", "bytes", "Sets receive.buffer.bytes. By default, the system chooses."),
		property:   p.String("command-property", "key=value", "A consumer property.").Repeatable(),
		timeout:    p.Long("timeout", "ms", "Stop if no record arrives for this long.").OptionalArgument().Default("10000"),
		detailed:   p.Flag("show-detailed-stats", "Print a line for each reporting interval, instead of a summary."),
		interval:   p.Long("reporting-interval", "ms", "The time between the lines of --show-detailed-stats.").Default("5000"),
		dateFormat: p.String("date-format", "pattern", "The format of times, in the syntax of Java's SimpleDateFormat.").Default("yyyy-MM-dd HH:mm:ss:SSS"),
		hideHeader: p.Flag("hide-header", "Do not print the names of the columns."),
		metrics:    p.Flag("print-metrics", "Has no effect, because these are metrics of the Java client."),
		records:    renamed{p.Long("num-records", "count", "REQUIRED: How many records to read."), p.Long("messages", "count", "Deprecated name of --num-records.")},
		config:     rename(p, "command-config", "consumer.config", "file", "A file with consumer properties, which --command-property overrides."),
	}
}

// ConsumerPerfTest runs kafka-consumer-perf-test.
func ConsumerPerfTest(ctx context.Context, env *tool.Env, args []string) int {
	o := newConsumerPerfOptions()
	if err := o.Parse(args); jopt.IsValueError(err) {
		return env.Failed(err)
	} else if err != nil {
		return o.Usage(env, tool.Message(err))
	}
	if code, done := o.HelpOrVersion(env); done {
		return code
	}
	if err := o.run(ctx, env); err != nil && ctx.Err() == nil {
		return reportMisuse(env, o.Parser, err, env.Failed)
	}
	return exitCode(ctx)
}

func (o *consumerPerfOptions) run(ctx context.Context, env *tool.Env) error {
	err := cmp.Or(jopt.Require(o.servers), jopt.ExactlyOne(o.topic, o.include),
		jopt.ExactlyOne(o.records.deprecated, o.records.current), jopt.Exclude(o.config.deprecated, o.config.current))
	if err != nil {
		return err
	}
	for _, r := range []renamed{o.records, o.config} {
		if r.deprecated.Has() {
			env.Printf("Warning: %s is deprecated. Use %s instead.\n", dashed(r.deprecated), dashed(r.current))
		}
	}
	if !o.hideHeader.Has() {
		env.Println(map[bool]string{false: "start.time, end.time", true: "time, threadId"}[o.detailed.Has()] +
			", data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec")
	}
	if o.interval.Long() <= 0 {
		return tool.IllegalArgument("Reporting interval must be greater than 0.")
	}
	report := &consumerReport{env: env, interval: millisOf(o.interval.Long())}
	if report.date, err = parseDateFormat(o.dateFormat.Value()); err != nil {
		return err
	}
	s, err := o.open(ctx, env, report)
	if err != nil {
		return err
	}
	err = s.consume(ctx)
	end := time.Now()
	s.close(ctx)
	if err != nil && !isTimeout(err) || ctx.Err() != nil {
		return err
	}
	if s.count < s.limit {
		env.Printf("WARNING: Exiting before consuming the expected number of records: timeout (%d ms) exceeded. "+
			"You can use the --timeout option to increase the timeout.\n", o.timeout.Long())
	}
	if !o.detailed.Has() {
		report.printTotal(end)
	}
	return nil
}

// open returns a session that counts records instead of printing them.
func (o *consumerPerfOptions) open(ctx context.Context, env *tool.Env, report *consumerReport) (*session, error) {
	p, err := o.properties(env)
	if err != nil {
		return nil, err
	}
	s := &session{
		env: env, log: &logger{env: env}, topic: o.topic.Value(), limit: max(o.records.used().Long(), 0), idleTimeout: millisOf(max(o.timeout.Long(), 0)),
		format: func(text []byte, r *kgo.Record) ([]byte, error) {
			report.Add(len(r.Key)+len(r.Value), 0)
			return text, nil
		},
	}
	if o.detailed.Has() {
		s.onRecords = report.printWindow
	}
	opts, _ := s.configure(p, "perf-consumer-client", false)
	topics, err := subscription(p, o.topic, o.include)
	if err = cmp.Or(p.err, err); err != nil {
		return nil, err
	}
	p.warnUnread(env)
	o.WarnUnused(env)
	if o.metrics.Has() {
		warnOfMetrics(env)
	}
	opts = append(append(opts, topics...), kgo.OnPartitionsAssigned(report.assigned),
		kgo.OnPartitionsRevoked(report.after(s.revoked)), kgo.OnPartitionsLost(report.after(s.lost)))
	now := time.Now()
	report.start, report.windowStart, report.unassignedSince = now, now, now
	return s, s.connect(ctx, tool.Target{Servers: o.servers.Value(), ConfigFile: o.config.used().Value(), Properties: o.property.Values()}, opts)
}

// properties returns the consumer properties. As in Kafka, the options replace some of them even if they are absent.
func (o *consumerPerfOptions) properties(env *tool.Env) (*settings, error) {
	p, err := loadSettings(o.config.used())
	if err != nil {
		return nil, err
	}
	p.add(o.property.Values())
	for _, v := range []struct{ key, value, option string }{
		{"group.id", cmp.Or(o.group.Value(), newGroup("perf-consumer-")), "--group"},
		{"auto.offset.reset", map[bool]string{false: "earliest", true: "latest"}[o.fromLatest.Has()], "--from-latest"},
		{"max.partition.fetch.bytes", o.fetchSize.Value(), "--fetch-size"},
		{"receive.buffer.bytes", cmp.Or(o.bufferSize.Value(), "-1"), "--socket-buffer-size"},
	} {
		if p.word(v.key, v.value) != v.value {
			env.Log("WARN", "The property %s has no effect, as in Kafka's tool; use %s", v.key, v.option)
		}
		p.values[v.key] = v.value
	}
	if !p.has("check.crcs") {
		p.values["check.crcs"] = "false"
	}
	return p, nil
}

// A consumerReport prints the lines of kafka-consumer-perf-test.
type consumerReport struct {
	loadgen.Meter
	env                *tool.Env
	date               dateFormat
	interval           time.Duration
	start, windowStart time.Time

	mu              sync.Mutex // guards the fields below, which the client's group management changes
	partitions      int
	unassignedSince time.Time
	joining         time.Duration // spent without partitions, since the previous line
}

type partitionsCallback = func(context.Context, *kgo.Client, map[string][]int32)

func (r *consumerReport) assigned(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.partitions == 0 {
		now := time.Now()
		r.joining += now.Sub(r.unassignedSince)
		r.unassignedSince = now
	}
	for _, numbers := range partitions {
		r.partitions += len(numbers)
	}
}

// after returns a callback for revoked or lost partitions, which first calls that of the session.
func (r *consumerReport) after(first partitionsCallback) partitionsCallback {
	return func(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
		first(ctx, client, partitions)
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, numbers := range partitions {
			r.partitions, r.unassignedSince = max(r.partitions-len(numbers), 0), time.Now()
		}
	}
}

func (r *consumerReport) printWindow() {
	if now := time.Now(); now.Sub(r.windowStart) >= r.interval {
		r.print([]string{r.date.format(now), "0"}, r.Window(), now.Sub(r.windowStart))
		r.windowStart = now
	}
}

func (r *consumerReport) printTotal(end time.Time) {
	r.print([]string{r.date.format(r.start), r.date.format(end)}, r.Total(), end.Sub(r.start))
}

// print writes the amounts since the start, and the rates of t.
func (r *consumerReport) print(head []string, t *loadgen.Tally, elapsed time.Duration) {
	r.mu.Lock()
	joining := min(r.joining, elapsed)
	r.joining = 0
	r.mu.Unlock()
	total, size, records, fetching := r.Total(), mebibytes(t.Bytes), float64(t.Records), elapsed-joining
	r.env.Printf("%s, %.4f, %.4f, %d, %.4f, %d, %d, %.4f, %.4f\n", strings.Join(head, ", "),
		mebibytes(total.Bytes), perSecond(size, elapsed), total.Records, perSecond(records, elapsed),
		joining.Milliseconds(), fetching.Milliseconds(), perSecond(size, fetching), perSecond(records, fetching))
}
