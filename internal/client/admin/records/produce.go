package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

const (
	// batchSizeDefault is the size of a batch unless the topic's max.message.bytes is lower.
	batchSizeDefault = 1_000_000

	// batchSizeMin is the smallest limit that the client library accepts.
	batchSizeMin = 512

	// bufferedBytesMax limits the data that waits for acknowledgement, and with it the producer's memory.
	bufferedBytesMax = 8 << 20
)

// ProduceOptions say where and how records are sent.
type ProduceOptions struct {
	Brokers       admin.Brokers
	Topic         string
	Partition     int32  // -1 to partition by key, as the topic's producers do
	Partitioner   string // one of Partitioners; a hash spares reading the topic
	KeepPartition bool   // send each record to the partition that it names
	Compression   string // none, gzip, snappy, lz4 or zstd
	Acks          string // all, 1 or 0
	Idempotent    bool
	BatchSize     int // 0 to follow the topic's max.message.bytes; a larger record is sent in a batch of its own
	Rate          Rate
	Timeout       time.Duration     // limits connecting, and the wait for each acknowledgement; 0 for no limit
	OnConnect     func([]kgo.Opt)   // optional; called before the first record is read, with the options for another client of the cluster
	OnAck         func(*kgo.Record) // optional; called on another goroutine for each acknowledged record, which it must not keep
	Notify        func(string)      // optional; called on any goroutine with a line about a wait or a side effect
}

// Produced is the result of Produce. With acks=0, a record counts as acknowledged when it has been sent.
type Produced struct {
	Topic          string `json:"topic"`
	Records        int64  `json:"records"` // acknowledged
	Bytes          int64  `json:"bytes"`   // in the keys, values and headers of the acknowledged records
	Rejected       int64  `json:"rejected"`
	Unacknowledged int64  `json:"unacknowledged"` // may or may not have been written
	TopicCreated   bool   `json:"topicCreated"`
}

// Produce sends the records and waits for their acknowledgements. It stops at the first error that the sequence yields.
// It continues after the broker rejects a record, and reports the number of rejections and the first cause at the end.
// The result is nil if no broker was reached.
//
// Produce returns when ctx ends or the timeout passes even if the sequence is blocked, for example on a terminal. The
// goroutine that reads the sequence then ends when the sequence next yields or returns.
func Produce(ctx context.Context, o ProduceOptions, records iter.Seq2[*kgo.Record, error]) (*Produced, error) {
	opts, err := o.clientOptions()
	if err != nil {
		return nil, err
	}
	s := &sender{o: o, session: newSession(ctx, o.Brokers, o.Timeout, o.Notify), pacer: pacer{rate: o.Rate}}
	defer s.close()
	opts = slices.Clip(append(opts, kgo.RecordPartitioner(s.partitioner())))
	s.opts = opts
	s.ledger.onAck = o.OnAck
	// The limit is read when the client first sees a partition, which is after sendAll has set it.
	batchLimit := kgo.ProducerBatchMaxBytesFn(func(string) int32 { return int32(max(s.batchSize, batchSizeMin)) })
	if s.client, err = s.open(ctx, append(opts, batchLimit, kgo.MaxBufferedBytes(max(bufferedBytesMax, 2*o.BatchSize)))...); err != nil {
		return nil, err
	}
	if o.OnConnect != nil {
		// Two options cannot be shared between goroutines: kgo.NewClient calls batchLimit, and writes to the list of codecs.
		o.OnConnect(append(slices.Clone(s.client.Opts()), kgo.ProducerBatchMaxBytes(batchSizeDefault), kgo.ProducerBatchCompression()))
	}
	sending, stop := context.WithCancel(ctx)
	defer stop()
	finished := make(chan error, 1)
	go func() {
		err := s.sendAll(sending, records)
		flushErr := s.client.Flush(sending) // also after an error, to deliver the records before a malformed line
		finished <- cmp.Or(err, flushErr)
	}()
	err = s.supervise(ctx, finished)
	result, rejection := s.ledger.close()
	result.Topic = o.Topic
	if errors.Is(rejection, kerr.PolicyViolation) && ctx.Err() == nil {
		rejection = admin.NewClient(s.client).ExplainPolicyViolation(ctx, o.Topic, rejection)
	}
	if rejection != nil {
		rejection = fmt.Errorf("topic %s did not accept %s: %w", o.Topic, human.Count(result.Rejected, "record"), explainInvalid(rejection))
	}
	if result.Unacknowledged > 0 {
		if errors.Is(err, context.Canceled) {
			err = errors.New("interrupted")
		}
		err = fmt.Errorf("%w\n%s may not have been written", err, human.Count(result.Unacknowledged, "record"))
	}
	return &result, errors.Join(err, rejection)
}

type sender struct {
	*session
	o      ProduceOptions
	opts   []kgo.Opt
	client *kgo.Client
	ledger ledger

	// The following fields belong to the goroutine of sendAll.
	destination
	placer    *placer
	batchSize int
	pacer     pacer
	large     *kgo.Client // sends the records that do not fit into a batch; opened on first use
}

// supervise waits for the result of sending. It tells the user about late acknowledgements, and enforces the timeout.
func (s *sender) supervise(ctx context.Context, finished <-chan error) error {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	var late, rejected bool // each has been reported
	for {
		select {
		case err := <-finished:
			if ctx.Err() == nil {
				return err
			}
		case <-ctx.Done():
		case <-ticker.C:
		}
		if ctx.Err() != nil {
			flushing, cancel := context.WithTimeout(s.life, farewellMax)
			defer cancel()
			_ = s.client.Flush(flushing) // the ledger counts what remains
			return ctx.Err()
		}
		waited, rejectedFor, rejection := s.ledger.advance()
		what := "acknowledgements from topic " + s.o.Topic
		switch {
		case s.timeout > 0 && waited >= s.timeout:
			return timeoutError{s.timeout, what}
		case waited >= noticeDelay && !late:
			s.say("waiting for %s", what)
		case rejection != nil && rejectedFor >= noticeDelay && !rejected: // the input may never end
			s.say("topic %s did not accept a record, continuing: %v", s.o.Topic, explainInvalid(rejection))
			rejected = true
		}
		late = waited >= noticeDelay
	}
}

// sendAll passes each record to the client. Empty input creates no topic.
func (s *sender) sendAll(ctx context.Context, records iter.Seq2[*kgo.Record, error]) error {
	for r, err := range records {
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
		if s.partitions == 0 {
			if err := s.prepare(ctx); err != nil {
				return err
			}
		}
		further, err := s.address(ctx, r)
		if err != nil {
			return err
		}
		for _, partition := range further {
			if err := s.send(ctx, tombstoneCopy(r, partition)); err != nil {
				return err
			}
		}
		if err := s.send(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

func (s *sender) send(ctx context.Context, r *kgo.Record) error {
	s.pacer.wait(ctx, r)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if batchOverhead(r)+size(r) > s.batchSize {
		return s.sendLarge(ctx, r)
	}
	s.client.Produce(s.life, r, s.ledger.add())
	return nil
}

// tombstoneCopy shares no data with r, because the input's buffer is reused once r is acknowledged.
func tombstoneCopy(r *kgo.Record, partition int32) *kgo.Record {
	c := &kgo.Record{Topic: r.Topic, Partition: partition, Key: slices.Clone(r.Key), Timestamp: r.Timestamp}
	for _, h := range r.Headers {
		c.Headers = append(c.Headers, kgo.RecordHeader{Key: h.Key, Value: slices.Clone(h.Value)})
	}
	return c
}

// partitioner returns the partitioner for the records that address has passed.
func (s *sender) partitioner() kgo.Partitioner {
	if s.o.manual() {
		return kgo.ManualPartitioner()
	}
	// The layout is final before the first record with a key reaches the client. The other arguments are the defaults.
	hash := func(key []byte, n int) int { return s.placer.layout.partition(key, n) }
	return placedPartitioner{kgo.UniformBytesPartitioner(64<<10, true, true, hash)}
}

// batchOverhead returns an upper limit of the size of a batch with only r, not counting the data in r.
func batchOverhead(r *kgo.Record) int { return 100 + 10*len(r.Headers) }

// prepare looks up the topic and chooses the batch size.
func (s *sender) prepare(ctx context.Context) (err error) {
	s.destination, err = await(ctx, s.session, "the partitions of topic "+s.o.Topic, func(ctx context.Context) (destination, error) {
		return findDestination(ctx, s.client, s.o.Topic)
	})
	if err != nil {
		return err
	}
	if s.created {
		s.ledger.topicCreated()
		s.say("created topic %s with %s, because it did not exist", s.o.Topic, human.Count(s.partitions, "partition"))
	}
	hash, _ := hashNamed(s.o.Partitioner) // clientOptions has checked it
	s.placer = newPlacer(ConsumeOptions{Brokers: s.brokers, Topics: []string{s.o.Topic}, Timeout: s.timeout}, s.destination, hash, s.say)
	s.placer.beforeSearch = s.client.Flush
	s.placer.onSlowSearch = func() {
		s.say("reading topic %s to find the partitions that have a key; --partitioner or --partition skips that", s.o.Topic)
	}
	s.batchSize = cmp.Or(s.o.BatchSize, min(batchSizeDefault, cmp.Or(s.sizeMax, batchSizeDefault)))
	if s.batchSize < batchSizeMin {
		s.batchSize = 0 // every record is sent alone
	}
	return nil
}

// address sets the topic and the partition of a record. It returns the further partitions that need a tombstone.
func (s *sender) address(ctx context.Context, r *kgo.Record) (further []int32, _ error) {
	r.Topic = s.o.Topic
	if s.o.Partition >= 0 {
		r.Partition = s.o.Partition
	}
	if s.o.manual() {
		if int(r.Partition) >= s.partitions {
			return nil, noPartitionError(r.Topic, r.Partition, s.partitions)
		}
		return nil, nil
	}
	r.Partition = byHash
	if r.Key == nil {
		return nil, nil
	}
	partitions, err := s.placer.place(ctx, r)
	if err != nil {
		return nil, fmt.Errorf("%w\nto write without reading the topic, give --partitioner or --partition", err)
	}
	if partitions == nil {
		return nil, nil
	}
	r.Partition = partitions[0]
	return partitions[1:], nil
}

// sendLarge sends a record in a batch of its own, so that only the broker limits its size. The client library has one
// limit for records and batches, so this takes a second client. Waiting before and after keeps the order of records.
func (s *sender) sendLarge(ctx context.Context, r *kgo.Record) (err error) {
	if err := s.client.Flush(ctx); err != nil {
		return err
	}
	if s.large == nil {
		if s.large, err = s.open(ctx, append(s.opts, kgo.ProducerBatchMaxBytes(frameSizeMax))...); err != nil {
			return err
		}
	}
	done := s.ledger.add()
	s.large.Produce(s.life, r, func(r *kgo.Record, err error) { done(r, s.explainSize(r, err)) })
	return s.large.Flush(ctx)
}

func (o ProduceOptions) manual() bool { return o.Partition >= 0 || o.KeepPartition }

// Validate checks the options without contacting a broker.
func (o ProduceOptions) Validate() error {
	_, err := o.clientOptions()
	return err
}

func (o ProduceOptions) clientOptions() ([]kgo.Opt, error) {
	if o.BatchSize < 0 || o.BatchSize > recordSizeMax {
		return nil, fmt.Errorf("batch size %d: want 0 to %d bytes", o.BatchSize, recordSizeMax)
	}
	codec, err := CompressionCodec(o.Compression)
	if err != nil {
		return nil, err
	}
	opts := []kgo.Opt{kgo.ProducerBatchCompression(codec)}
	switch o.Acks {
	case "all", "-1":
		opts = append(opts, kgo.RequiredAcks(kgo.AllISRAcks()))
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()))
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()))
	default:
		return nil, fmt.Errorf("acks %q: want all, 1 or 0", o.Acks)
	}
	if !o.Idempotent || o.Acks == "0" || o.Acks == "1" {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	if _, err := hashNamed(o.Partitioner); err != nil {
		return nil, err
	}
	return slices.Clip(opts), nil
}

// CompressionCodec returns the codec with one of the names that compression.type accepts for a producer.
func CompressionCodec(name string) (kgo.CompressionCodec, error) {
	switch name {
	case "none", "":
		return kgo.NoCompression(), nil
	case "gzip":
		return kgo.GzipCompression(), nil
	case "snappy":
		return kgo.SnappyCompression(), nil
	case "lz4":
		return kgo.Lz4Compression(), nil
	case "zstd":
		return kgo.ZstdCompression(), nil
	}
	return kgo.NoCompression(), fmt.Errorf("compression %q: want none, gzip, snappy, lz4 or zstd", name)
}

// explainInvalid adds the possible causes to INVALID_RECORD, because the client library drops the broker's reason.
func explainInvalid(err error) error {
	if !errors.Is(err, kerr.InvalidRecord) {
		return err
	}
	return fmt.Errorf("%w\na compacted topic needs keys, and a topic with schema validation needs --value-schema or --key-schema", err)
}
