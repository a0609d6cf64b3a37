package loadgen

import (
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	recordSizeMin = 16
	recordSizeMax = 32 << 20
	batchSizeMin  = 512 // franz-go's minimum
	clientsMax    = 256
	partitionsMax = 10_000

	// batchOverhead is more than a batch adds to the value of one record.
	batchOverhead = 128

	// These limit, for all producers together, the records that have not been acknowledged, and those that have not been read.
	bufferedBytesMax = 32 << 20
	unreadBytesMax   = 128 << 20
	unreadRecordsMax = 1 << 20
)

// Options describe a run. The errors of Validate name the flags of gregor bench.
type Options struct {
	Brokers admin.Brokers
	Timeout time.Duration // limits each wait for the cluster; 0 for no limit

	Rate     float64       // records per second of all producers together; 0 for as many as possible
	Records  int64         // if positive, it replaces Duration
	Duration time.Duration // of sending
	BytesMax int64         // ends the run when this many bytes have been sent; 0 for no limit

	RecordSize  int64
	Payload     string // json or random
	Compression string // none, gzip, snappy, lz4 or zstd
	Acks        string // all, 1 or 0; all also enables idempotence
	Linger      time.Duration
	BatchSize   int64

	Producers int
	Consumers int // they share the partitions; with 0, nothing is read or checked

	TopicPrefix       string
	Partitions        int               // 0 for two per broker
	ReplicationFactor int               // 0 for the broker's default
	Configs           map[string]string // of the topic; an empty value selects the cluster's default

	// The callbacks are optional. They run on the goroutine of Run.
	OnStart    func(Setup)
	OnProgress func(Progress)
}

// Defaults returns a load that is small enough for a cluster in production: 1 MiB per second, for ten seconds.
func Defaults() Options {
	return Options{
		Timeout: 30 * time.Second, Rate: 1000, Duration: 10 * time.Second, BytesMax: 2 << 30,
		RecordSize: 1024, Payload: "json", Compression: "none", Acks: "all", BatchSize: 256 << 10, Producers: 1, Consumers: 1,
		TopicPrefix: topic.BenchPrefix,
	}
}

// Validate checks the options without contacting a broker.
func (o Options) Validate() error {
	for _, v := range []struct {
		flag               string
		value, least, most int64
	}{
		{"record-size", o.RecordSize, recordSizeMin, recordSizeMax},
		{"batch-size", o.BatchSize, batchSizeMin, recordSizeMax},
		{"producers", int64(o.Producers), 1, clientsMax},
		{"consumers", int64(o.Consumers), 0, clientsMax},
		{"partitions", int64(o.Partitions), 0, partitionsMax},
		{"replication-factor", int64(o.ReplicationFactor), 0, math.MaxInt16},
	} {
		if v.value < v.least || v.value > v.most {
			return fmt.Errorf("--%s %d: want %d to %d", v.flag, v.value, v.least, v.most)
		}
	}
	if _, err := records.CompressionCodec(o.Compression); err != nil {
		return fmt.Errorf("--%w", err)
	}
	if err := topic.ValidateName(topicName(o.TopicPrefix)); err != nil {
		return fmt.Errorf("--topic-prefix %q: %w", o.TopicPrefix, err)
	}
	planned := float64(o.Records)
	if o.Records <= 0 {
		planned = o.Rate * o.Duration.Seconds()
	}
	switch size := max(planned, 1) * float64(o.RecordSize); {
	case o.Acks != "all" && o.Acks != "1" && o.Acks != "0":
		return fmt.Errorf("--acks %q: want all, 1 or 0", o.Acks)
	case o.Payload != "json" && o.Payload != "random":
		return fmt.Errorf("--payload %q: want json or random", o.Payload)
	case o.Records <= 0 && o.Duration <= 0:
		return fmt.Errorf("--duration %v: want a positive duration", o.Duration)
	case o.Linger < 0 || o.Linger > time.Second:
		return fmt.Errorf("--linger %v: want 0s to 1s", o.Linger)
	case o.Partitions > 0 && o.Consumers > o.Partitions:
		return fmt.Errorf("--consumers %d: want at most %d, because each partition has one consumer", o.Consumers, o.Partitions)
	case o.BytesMax > 0 && size > float64(o.BytesMax):
		return fmt.Errorf("this run would send %s, but --max-bytes is %s; raise it if the brokers have the disk space, or set it to 0",
			human.Bytes(int64(min(size, math.MaxInt64/2))), human.Bytes(o.BytesMax))
	}
	return nil
}

// recordsMax returns the number of records after which the run ends, unless Duration ends it earlier.
func (o Options) recordsMax() int64 {
	switch {
	case o.Records > 0:
		return o.Records
	case o.BytesMax > 0:
		return o.BytesMax / o.RecordSize
	}
	return math.MaxInt64
}

// schedule returns the share of one producer. The producers take turns, so that the records are evenly spaced.
func (o Options) schedule(producer int, start time.Time) Schedule {
	n := int64(o.Producers)
	s := Schedule{Start: start, Rate: o.Rate / float64(n), Records: o.recordsMax() / n}
	if int64(producer) < o.recordsMax()%n {
		s.Records++
	}
	if o.Rate > 0 {
		s.Start = start.Add(timeFor(int64(producer), o.Rate))
	}
	if o.Records <= 0 {
		s.End = start.Add(o.Duration)
	}
	return s
}

// ledgerSize returns how many records each producer may be ahead of the consumers.
func (o Options) ledgerSize() int64 {
	return max(min(unreadBytesMax/o.RecordSize, unreadRecordsMax)/int64(o.Producers), 1)
}

func (o Options) producerOptions() []kgo.Opt {
	codec, _ := records.CompressionCodec(o.Compression) // Validate has checked it
	opts := []kgo.Opt{
		kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(o.Linger),
		kgo.ProducerBatchMaxBytes(int32(max(o.BatchSize, o.RecordSize+batchOverhead))),
		kgo.MaxBufferedRecords(unreadRecordsMax), kgo.MaxBufferedBytes(max(bufferedBytesMax/o.Producers, 2*int(o.RecordSize))),
	}
	if o.Acks == "all" {
		return opts
	}
	acks := kgo.LeaderAck()
	if o.Acks == "0" {
		acks = kgo.NoAck()
	}
	// Five requests in flight are the default of Kafka's producer, and what an idempotent producer uses.
	return append(opts, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(acks), kgo.MaxProduceRequestsInflightPerBroker(5))
}
