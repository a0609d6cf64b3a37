package console

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/loadgen"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/argparse"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

type producerPerfOptions struct {
	*argparse.Parser
	servers, topic, records, throughput, warmup, interval, metrics *argparse.Option
	recordSize, payloadFile, monotonic, delimiter                  *argparse.Option
	keyRange, keyDistribution, seed                                *argparse.Option
	property, oldProperty, config, oldConfig                       *argparse.Option
	transactionalID, transactionTime                               *argparse.Option
}

func newProducerPerfOptions() *producerPerfOptions {
	const property = "PROP-NAME=PROP-VALUE"
	p := argparse.New("kafka-producer-perf-test", "Writes records to a topic, and reports the throughput and latency.")
	o := &producerPerfOptions{
		Parser:          p,
		servers:         p.String("the brokers to connect to; overrides bootstrap.servers", "--bootstrap-server").Metavar("BOOTSTRAP-SERVER"),
		topic:           p.String("the topic to write to", "--topic").Required(),
		records:         p.Int(64, "how many records to send", "--num-records").Metavar("NUM-RECORDS").Required(),
		recordSize:      p.Int(32, "send this many random letters in each value", "--record-size").Metavar("RECORD-SIZE"),
		payloadFile:     p.String("choose each value at random from this text file", "--payload-file").Metavar("PAYLOAD-FILE"),
		monotonic:       p.Flag("send the number of each record as its value", "--payload-monotonic"),
		delimiter:       p.String("the RE2 expression between the values in --payload-file (default: a line feed)", "--payload-delimiter").Metavar("PAYLOAD-DELIMITER"),
		throughput:      p.Double("records per second, or -1 for no limit", "--throughput").Required(),
		oldProperty:     p.String("deprecated name of --command-property", "--producer-props").Metavar(property).Several(),
		property:        p.String("producer properties, which override --command-config", "--command-property").Metavar(property).Several(),
		oldConfig:       p.String("deprecated name of --command-config", "--producer.config").Metavar("CONFIG-FILE"),
		config:          p.String("a file with producer properties", "--command-config").Metavar("CONFIG-FILE"),
		metrics:         p.Flag("has no effect, because these are metrics of the Java client", "--print-metrics"),
		transactionalID: p.String("write in transactions with this ID; overrides transactional.id", "--transactional-id").Metavar("TRANSACTIONAL-ID"),
		transactionTime: p.Int(64, "write in transactions, and commit each at this age (default: 3000)", "--transaction-duration-ms").Metavar("TRANSACTION-DURATION"),
		warmup:          p.Int(64, "print a second summary that leaves out this many records at the start", "--warmup-records").Metavar("WARMUP-RECORDS"),
		interval:        p.Int(64, "milliseconds between progress lines (default: 5000)", "--reporting-interval").Metavar("INTERVAL-MS"),
		keyRange:        p.Int(32, "the number of different keys", "--record-key-range").Metavar("KEY-RANGE"),
		keyDistribution: p.String("none for null keys (default), range to use the keys in turn, or random", "--key-distribution").
			Metavar("KEY-DISTRIBUTION").Choices("none", "range", "random"),
		seed: p.Int(64, "the seed of random keys and values (default: 0)", "--random-seed").Metavar("RANDOM-SEED"),
	}
	p.Exclusive(true, o.recordSize, o.payloadFile, o.monotonic)
	return o
}

// ProducerPerfTest runs kafka-producer-perf-test.
func ProducerPerfTest(ctx context.Context, env *tool.Env, args []string) int {
	o := newProducerPerfOptions()
	if len(args) == 0 {
		_, help := o.Parse([]string{"--help"})
		return help.Report(env.Stdout, env.Stderr)
	}
	if _, err := o.Parse(args); err != nil {
		err.Report(env.Stdout, env.Stderr)
		return 1 // also for --help, as in Kafka
	}
	if problem := o.check(); problem != "" {
		return o.Errorf("%s", problem).Report(env.Stdout, env.Stderr)
	}
	err := o.run(ctx, env)
	if e, ok := errors.AsType[*unsupportedError](err); ok {
		return env.Unsupported(e.what, e.advice)
	}
	if err != nil && ctx.Err() == nil {
		return env.Uncaught(err)
	}
	return exitCode(ctx)
}

// check returns Kafka's message for the first invalid option, or "".
func (o *producerPerfOptions) check() string {
	const positive = " should be greater than zero."
	keyed := cmp.Or(o.keyDistribution.Value(), "none") != "none"
	switch {
	case o.records.Int(0) <= 0:
		return "--num-records" + positive
	case o.warmup.Int(0) >= o.records.Int(0):
		return "The value for --warmup-records must be strictly fewer than the number of records in the test, --num-records."
	case o.recordSize.Int(1) <= 0:
		return "--record-size" + positive
	case !slices.ContainsFunc([]*argparse.Option{o.servers, o.property, o.oldProperty, o.config, o.oldConfig}, (*argparse.Option).Given):
		return "At least one of --bootstrap-server, --command-property, --producer-props, --producer.config or --command-config must be specified."
	case o.property.Given() && o.oldProperty.Given():
		return "--command-property and --producer-props cannot be specified together."
	case o.config.Given() && o.oldConfig.Given():
		return "--command-config and --producer.config cannot be specified together."
	case o.transactionTime.Int(1) <= 0:
		return "--transaction-duration-ms" + positive
	case o.interval.Int(1) <= 0:
		return "--reporting-interval" + positive
	case o.keyRange.Int(1) <= 0:
		return "--record-key-range" + positive
	case keyed && !o.keyRange.Given():
		return "--record-key-range is required when --key-distribution is 'range' or 'random'."
	case !keyed && o.keyRange.Given():
		return "--key-distribution must be 'range' or 'random' when --record-key-range is specified."
	case o.throughput.Double() == 0:
		return "--throughput 0 would wait forever; use -1 for no limit."
	}
	return ""
}

func (o *producerPerfOptions) run(ctx context.Context, env *tool.Env) error {
	source, err := o.newSource(env)
	if err != nil {
		return err
	}
	p, target, err := o.properties(env)
	if err != nil {
		return err
	}
	log := &logger{env: env}
	opts, blockTimeout := perfProducerOptions(p, log, source.sizeMax()), p.longMillis("max.block.ms", 60_000)
	if p.err != nil {
		return p.err
	}
	client, err := connect(ctx, env, "kafka producer", target, opts)
	if err != nil {
		return err
	}
	p.warnUnread(env)
	if o.metrics.Given() {
		warnOfMetrics(env)
	}
	if err = findTopic(ctx, client, log, source.topic, blockTimeout); err == nil && p.has("transactional.id") {
		err = initTransactions(ctx, client, blockTimeout)
	}
	if err != nil {
		client.Close()
		return err
	}
	if o.warmup.Int(0) > 0 {
		env.Printf("Warmup first %d records. Steady state results will print after the complete test summary.\n", o.warmup.Int(0))
	}
	report := newProducerReport(env, log, o.warmup.Int(0), millisOf(o.interval.Int(5000)))
	producer := loadgen.Producer{
		Start: report.all.start, Rate: max(o.throughput.Double(), 0), Records: o.records.Int(0),
		Client: client.Kafka,
		Next: func(_ context.Context, index int64, _ time.Time) *kgo.Record {
			report.sending(index)
			return source.record(index)
		},
		Done: report.add,
	}
	if p.has("transactional.id") {
		producer.TransactionTime = millisOf(o.transactionTime.Int(3000))
	}
	if err := producer.Run(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	report.printTotals()
	return nil
}

// initTransactions gets the producer ID, so that the measurement does not include the search for the coordinator.
func initTransactions(ctx context.Context, c *tool.Client, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_, _, err := c.Kafka.ProducerID(ctx)
	return err
}

// millisOf converts the value of an option, which may be too large for a Duration.
func millisOf(ms int64) time.Duration {
	return time.Duration(min(ms, math.MaxInt64/int64(2*time.Millisecond))) * time.Millisecond
}

func warnOfMetrics(env *tool.Env) {
	env.Log("WARN", "--print-metrics has no effect in gregor's tool, because it does not use the Java client")
}

// properties returns the producer properties and the cluster.
func (o *producerPerfOptions) properties(env *tool.Env) (*settings, tool.Target, error) {
	const deprecated = "Option %s has been deprecated and will be removed in a future version. Use %s instead.\n"
	property, config := o.property, o.config
	if o.oldProperty.Given() {
		env.Printf(deprecated, "--producer-props", "--command-property")
		property = o.oldProperty
	}
	if o.oldConfig.Given() {
		env.Printf(deprecated, "--producer.config", "--command-config")
		config = o.oldConfig
	}
	target := tool.Target{Servers: o.servers.Value(), ConfigFile: config.Value(), Properties: property.Values()}
	p, err := readSettings(config.Value(), config.Given())
	if err != nil {
		return nil, target, err
	}
	for _, argument := range property.Values() {
		if _, value, _ := strings.Cut(argument, "="); value == "" {
			return nil, target, tool.IllegalArgument("Invalid property: %s", argument)
		}
	}
	p.add(property.Values())
	if o.transactionalID.Given() {
		p.values["transactional.id"] = o.transactionalID.Value()
	} else if o.transactionTime.Given() && !p.has("transactional.id") {
		p.values["transactional.id"] = newTransactionalID()
	}
	return p, target, nil
}

func newTransactionalID() string {
	return "performance-producer-" + strconv.FormatUint(rand.Uint64(), 36)
}

// perfProducerOptions converts the producer properties, with the defaults of Kafka's producer. size is an upper limit for
// a batch with one record.
func perfProducerOptions(p *settings, log *logger, size int) []kgo.Opt {
	batchSize := min(p.integer("batch.size", 16384, 0), requestSizeMax)
	requestSize := min(p.integer("max.request.size", 1<<20, 0), requestSizeMax)
	memory := int(min(p.long("buffer.memory", 32<<20), math.MaxInt32))
	p.fail(checkSize(size, requestSize, memory))
	retries := p.integer("retries", math.MaxInt32, 0)
	requestTimeout := min(max(p.millis("request.timeout.ms", 30_000), 100*time.Millisecond), 15*time.Minute)
	opts := append(p.clientOptions(log, "perf-producer-client"),
		kgo.AllowAutoTopicCreation(), kgo.RecordRetries(retries), kgo.UnknownTopicRetries(-1),
		kgo.RecordDeliveryTimeout(max(p.millis("delivery.timeout.ms", 120_000), time.Second)),
		kgo.ProduceRequestTimeout(requestTimeout), kgo.RequestTimeoutOverhead(requestTimeout), kgo.BrokerMaxWriteBytes(1<<30),
		kgo.ProducerLinger(min(p.longMillis("linger.ms", 5), time.Minute)), kgo.ProducerBatchCompression(codec(p)),
		kgo.ProducerBatchMaxBytes(int32(max(min(batchSize, requestSize), size+requestMargin))), kgo.RecordPartitioner(partitioner(p, batchSize)),
		kgo.MaxBufferedBytes(memory), kgo.MaxBufferedRecords(max(memory/64, 1))) // a small record takes more memory than its bytes
	plain := acknowledgement(p, retries) // empty for an idempotent producer
	opts = append(opts, plain...)
	switch {
	case p.has("transactional.id") && len(plain) > 0:
		p.fail(tool.Throw(tool.ConfigException, "Cannot set a transactional.id without also enabling idempotence."))
	case p.has("transactional.id"):
		return append(opts, kgo.TransactionalID(p.word("transactional.id", "")), kgo.TransactionTimeout(p.millis("transaction.timeout.ms", 60_000)))
	case len(plain) > 0: // an idempotent producer always has up to five requests in flight
		return append(opts, kgo.MaxProduceRequestsInflightPerBroker(p.integer("max.in.flight.requests.per.connection", 5, 1)))
	}
	return append(opts, kgo.AllowIdempotentProduceCancellation()) // so that delivery.timeout.ms always applies
}
