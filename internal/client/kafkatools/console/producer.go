package console

import (
	"cmp"
	"context"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

const lineReaderClass = "org.apache.kafka.tools.LineMessageReader"

type producerOptions struct {
	*jopt.Parser
	topic, servers, brokerList, sync, codec *jopt.Option
	lineReader, readerConfig, partitionSize *jopt.Option
	config, property, readerProperty        renamed
	overrides                               []override
}

// An override is an option that sets a producer property.
type override struct {
	key    string
	option *jopt.Option
}

func newProducerOptions() *producerOptions {
	p := jopt.New("Writes each line of the standard input as a record to a topic.")
	o := &producerOptions{
		Parser:       p,
		topic:        p.String("topic", "topic", "REQUIRED: The topic to write to."),
		servers:      p.String("bootstrap-server", "host:port", "REQUIRED: The brokers to connect to, separated by commas."),
		brokerList:   p.String("broker-list", "host:port", "").Hidden(),
		sync:         p.Flag("sync", "Wait for each record's acknowledgement, and stop at the first failure with exit code 1."),
		codec:        p.String("compression-codec", "codec", "none, gzip, snappy, lz4 or zstd. The option alone selects gzip.").OptionalArgument(),
		lineReader:   p.String("line-reader", "class", "Only the default is supported.").Default(lineReaderClass),
		readerConfig: p.String("reader-config", "file", "A file with reader properties, which --reader-property overrides."),
		config:       rename(p, "command-config", "producer.config", "file", "A file with producer properties, which --command-property overrides."),
		property:     rename(p, "command-property", "producer-property", "key=value", "A producer property.").repeatable(),
		readerProperty: rename(p, "reader-property", "property", "key=value", "How a line is split into headers, key and value: "+
			"parse.headers, parse.key, ignore.error (all false), headers.delimiter, key.separator (both a tab), "+
			"headers.separator (a comma), headers.key.separator (a colon) and null.marker.").repeatable(),
		partitionSize: p.Int("max-partition-memory-bytes", "bytes", "Deprecated name of --batch-size."),
	}
	o.overrides = []override{
		{"linger.ms", p.Long("timeout", "ms", "Sets linger.ms. By default, records are sent when no more input is waiting.")},
		{"acks", p.String("request-required-acks", "acks", "Sets acks: 0, 1, -1 or all.").Default("-1")},
		{"request.timeout.ms", p.Int("request-timeout-ms", "ms", "Sets request.timeout.ms.").Default("1500")},
		{"retries", p.Int("message-send-max-retries", "count", "Sets retries.").Default("3")},
		{"retry.backoff.ms", p.Long("retry-backoff-ms", "ms", "Sets retry.backoff.ms.").Default("100")},
		{"send.buffer.bytes", p.Int("socket-buffer-size", "bytes", "Sets send.buffer.bytes. By default, the system chooses.")},
		{"buffer.memory", p.Long("max-memory-bytes", "bytes", "Sets buffer.memory.").Default("33554432")},
		{"batch.size", p.Int("batch-size", "bytes", "Sets batch.size.").Default("16384")},
		{"batch.size", o.partitionSize},
		{"metadata.max.age.ms", p.Long("metadata-expiry-ms", "ms", "Sets metadata.max.age.ms.").Default("300000")},
		{"max.block.ms", p.Long("max-block-ms", "ms", "Sets max.block.ms, the limit of the wait for the topic.").Default("60000")},
	}
	return o
}

// Producer runs kafka-console-producer.
func Producer(ctx context.Context, env *tool.Env, args []string) int {
	o := newProducerOptions()
	if err := o.Parse(args); jopt.IsValueError(err) {
		env.Errorln(tool.Message(err))
		return 1
	} else if err != nil {
		return o.Usage(env, tool.Message(err))
	}
	if code, done := o.HelpOrVersion(env); done {
		return code
	}
	if err := o.run(ctx, env); err != nil {
		return reportMisuse(env, o.Parser, err, func(err error) int {
			env.Errorln(tool.Trace(err))
			return 1
		})
	}
	return exitCode(ctx)
}

func (o *producerOptions) run(ctx context.Context, env *tool.Env) error {
	if err := o.check(env); err != nil {
		return err
	}
	reading, err := loadSettings(o.readerConfig)
	if err != nil {
		return err
	}
	reading.values["topic"] = o.topic.Value()
	reading.add(o.readerProperty.used().Values())
	format, err := newLineFormat(reading)
	if err != nil {
		return err
	}
	s, err := o.newSender(env, reading.values["topic"])
	if err != nil {
		return err
	}
	return s.run(ctx, format)
}

func (o *producerOptions) check(env *tool.Env) error {
	err := cmp.Or(jopt.Require(o.topic), notBoth(o.servers, o.brokerList), notBoth(o.config.current, o.config.deprecated),
		notBoth(o.property.current, o.property.deprecated), notBoth(o.readerProperty.current, o.readerProperty.deprecated))
	if err != nil {
		return err
	}
	for _, r := range []renamed{o.property, o.config, o.readerProperty} {
		r.warn(env, "Warning:")
	}
	if o.partitionSize.Has() {
		env.Println("Warning: --max-partition-memory-bytes is deprecated and will be removed in Apache Kafka 5.0. Use --batch-size instead.")
	}
	if strings.TrimSpace(o.bootstrap()) == "" {
		return jopt.UsageError("Error while validating the bootstrap address\n")
	}
	if !regexp.MustCompile(`^([^,]*:\d+(,+$|,|$))+$`).MatchString(o.bootstrap()) {
		return jopt.UsageError("Please provide valid host:port like host1:9091,host2:9092\n")
	}
	if class := o.lineReader.Value(); class != lineReaderClass && class != "kafka.tools.ConsoleProducer$LineMessageReader" {
		return &unsupportedError{"--line-reader " + class, "it cannot load Java classes; convert the input to lines, or use gregor produce"}
	}
	o.WarnUnused(env)
	return nil
}

func (o *producerOptions) bootstrap() string { return cmp.Or(o.servers.Value(), o.brokerList.Value()) }

// newSender converts the producer properties.
func (o *producerOptions) newSender(env *tool.Env, topic string) (*sender, error) {
	p, err := loadSettings(o.config.used())
	if err != nil {
		return nil, err
	}
	p.add(o.property.used().Values())
	for _, v := range o.overrides {
		p.override(v.key, v.option)
	}
	if o.codec.Has() {
		p.values["compression.type"] = cmp.Or(o.codec.Value(), "gzip")
	}
	s := &sender{
		env: env, log: &logger{env: env}, topic: topic, sync: o.sync.Has(),
		target:          tool.Target{Servers: o.bootstrap(), ConfigFile: o.config.used().Value(), Properties: o.property.used().Values()},
		batchSize:       min(p.integer("batch.size", 16384, 0), requestSizeMax),
		requestSize:     min(p.integer("max.request.size", 1<<20, 0), requestSizeMax),
		memory:          int(min(p.long("buffer.memory", 32<<20), math.MaxInt32)),
		retries:         p.integer("retries", 3, 0),
		linger:          p.longMillis("linger.ms", 0),
		blockTimeout:    p.longMillis("max.block.ms", 60_000),
		deliveryTimeout: p.millis("delivery.timeout.ms", 120_000),
	}
	p.reject("transactional.id", "the console producer does not use transactions; remove the property")
	requestTimeout := min(max(p.millis("request.timeout.ms", 1500), 100*time.Millisecond), 15*time.Minute)
	s.opts = append(p.clientOptions(s.log, "console-producer"),
		kgo.ManualFlushing(), kgo.MaxBufferedRecords(math.MaxInt32), kgo.AllowAutoTopicCreation(), kgo.RecordRetries(s.retries),
		kgo.ProduceRequestTimeout(requestTimeout), kgo.RequestTimeoutOverhead(requestTimeout),
		kgo.BrokerMaxWriteBytes(1<<30), kgo.ProducerBatchCompression(codec(p)), kgo.RecordPartitioner(partitioner(p, s.batchSize)))
	s.opts = append(s.opts, acknowledgement(p, s.retries)...)
	return s, p.err
}

func codec(p *settings) kgo.CompressionCodec {
	name := p.oneOf("compression.type", "none", "none", "gzip", "snappy", "lz4", "zstd")
	c := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}[name]
	if key := "compression." + name + ".level"; name == "gzip" && p.has(key) {
		c = c.WithLevel(p.integer(key, -1, -1))
	}
	return c
}

func partitioner(p *settings, batchSize int) kgo.Partitioner {
	if p.word("partitioner.class", "") == "org.apache.kafka.clients.producer.RoundRobinPartitioner" {
		return kgo.RoundRobinPartitioner()
	}
	p.reject("partitioner.class", "it cannot load Java classes; use the default or RoundRobinPartitioner")
	adaptive, byKey := p.boolean("partitioner.adaptive.partitioning.enable", true), !p.boolean("partitioner.ignore.keys", false)
	return kgo.UniformBytesPartitioner(max(batchSize, 1), adaptive, byKey, nil)
}

// acknowledgement converts acks and enable.idempotence. As in Kafka, idempotence is off if the other settings rule it
// out, unless it was requested.
func acknowledgement(p *settings, retries int) []kgo.Opt {
	acks := p.oneOf("acks", "-1", "all", "-1", "0", "1")
	idempotent, requested := p.boolean("enable.idempotence", true), p.boolean("enable.idempotence", false)
	switch {
	case requested && retries == 0:
		p.fail(tool.Throw(tool.ConfigException, "Must set retries to non-zero when using the idempotent producer."))
	case requested && (acks == "0" || acks == "1"):
		p.fail(tool.Throw(tool.ConfigException, "Must set acks to all in order to use the idempotent producer. Otherwise we cannot guarantee idempotence."))
	case acks == "0":
		return []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.NoAck())}
	case acks == "1":
		return []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck())}
	case !idempotent || retries == 0:
		return []kgo.Opt{kgo.DisableIdempotentWrite()}
	}
	return nil
}
