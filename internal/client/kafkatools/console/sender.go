package console

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/loadgen"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	requestSizeMax = 512 << 20 // limits max.request.size and batch.size
	readAheadMax   = 4 << 20   // limits the input that is read while earlier records are sent
	batchSizeMin   = 512       // franz-go's minimum
	requestMargin  = 512       // more than franz-go adds to the size of a batch
)

// A sender writes records in rounds: it sends all input that is waiting, and waits for the results. Between rounds it
// can resend records without changing their order.
//
// franz-go has one limit for the size of batches and of records, but Kafka's batch.size does not limit records. So a
// second client sends the records that exceed batch.size, one at a time.
type sender struct {
	env    *tool.Env
	log    *logger
	target tool.Target
	opts   []kgo.Opt
	topic  string
	sync   bool

	batchSize, requestSize, memory, retries int
	linger, blockTimeout, deliveryTimeout   time.Duration

	clients    map[bool]*tool.Client // by whether the client sends large records
	topicFound bool
	timedOut   bool // a record of the current round has timed out
}

func (s *sender) run(ctx context.Context, format *lineFormat) error {
	s.clients = map[bool]*tool.Client{}
	defer s.closeClients()
	if _, err := s.client(ctx, false); err != nil {
		return err
	}
	prompt := func() {}
	if isTerminal(s.env.Stdin) && isTerminal(s.env.Stdout) {
		prompt = func() { s.env.Printf(">") }
	}
	sending, cancel := loadgen.Outlive(ctx, shutdownTimeout)
	defer cancel()
	in := newInput(max(min(s.memory/2, readAheadMax), 1))
	go in.read(sending, s.env.Stdin, max(2*s.requestSize, 32<<20), format, prompt)
	for {
		in.await(ctx, 1)
		if s.linger > 0 && !s.sync {
			lingering, stop := context.WithTimeout(ctx, s.linger)
			in.await(lingering, s.batchSize)
			stop()
		}
		interrupted := ctx.Err() != nil
		records, end := in.take()
		s.timedOut = false
		if err := s.send(sending, records); err != nil {
			return err
		}
		switch waiting, _ := in.waiting(); {
		case end == io.EOF || interrupted:
			return nil
		case end != nil:
			return end
		case s.timedOut && waiting > 0 && ctx.Err() == nil:
			return tool.Throw(tool.KafkaErrors+"TimeoutException", "The rest of the input was not sent, because topic %s is not available.", s.topic)
		}
	}
}

func (s *sender) client(ctx context.Context, large bool) (*tool.Client, error) {
	if c := s.clients[large]; c != nil {
		return c, nil
	}
	limit := s.batchSize
	if large {
		limit = s.requestSize + requestMargin
	}
	c, err := connect(ctx, s.env, "kafka producer", s.target, append(slices.Clip(s.opts), kgo.ProducerBatchMaxBytes(int32(max(limit, batchSizeMin)))))
	if err == nil {
		s.clients[large] = c
	}
	return c, err
}

func (s *sender) closeClients() {
	for _, c := range s.clients {
		c.Close()
	}
	clear(s.clients)
}

// batchSize is Kafka's upper bound for the size of a batch that has only r.
func batchSize(r *kgo.Record) int { return batchSizeOf(len(r.Key), len(r.Value), r.Headers) }

func batchSizeOf(keySize, valueSize int, headers []kgo.RecordHeader) int {
	const batchHeader, recordHeader = 61, 21
	var scratch [binary.MaxVarintLen64]byte
	varint := func(n int) int { return binary.PutVarint(scratch[:], int64(n)) }
	field := func(n int) int { return varint(n) + n }
	size := batchHeader + recordHeader + field(keySize) + field(valueSize) + varint(len(headers))
	for _, h := range headers {
		size += field(len(h.Key)) + field(len(h.Value))
	}
	return size
}

func (s *sender) isLarge(r *kgo.Record) bool {
	return s.batchSize < batchSizeMin || batchSize(r) > min(s.batchSize-requestMargin, s.requestSize, s.memory)
}

// send writes records in order. It reports failed records, and returns an error only if the tool must end.
func (s *sender) send(ctx context.Context, records []*kgo.Record) error {
	if len(records) == 0 {
		return nil
	}
	unavailable := s.findTopic(ctx)
	for len(records) > 0 {
		n := 1
		if large := slices.IndexFunc(records, func(r *kgo.Record) bool { return s.sync || s.isLarge(r) }); large != 0 {
			n = large
			if large < 0 {
				n = len(records)
			}
		}
		failures := make([]error, n)
		if unavailable != nil {
			failures = slices.Repeat([]error{unavailable}, n)
		} else if failures[0] = checkSize(batchSize(records[0]), s.requestSize, s.memory); failures[0] == nil {
			unavailable = s.deliver(ctx, records[:n], failures)
		}
		for i, err := range failures {
			if err != nil && s.sync {
				return tool.Execution(topicError(s.topic, err))
			} else if err != nil {
				s.log.error(fmt.Sprintf("Error when sending message to topic %s with key: %s, value: %s with error:",
					s.topic, describeSize(records[i].Key), describeSize(records[i].Value)), topicError(s.topic, err))
			}
		}
		records = records[n:]
	}
	return nil
}

func describeSize(field []byte) string {
	if field == nil {
		return "null"
	}
	return fmt.Sprint(len(field), " bytes")
}

// findTopic waits for the topic's metadata, for at most max.block.ms.
func (s *sender) findTopic(ctx context.Context) error {
	if s.topicFound {
		return nil
	}
	c, err := s.client(ctx, false)
	if err != nil {
		return err
	}
	err = findTopic(ctx, c, s.log, s.topic, s.blockTimeout)
	s.topicFound, s.timedOut = err == nil, s.timedOut || isTimeout(err)
	return err
}

// findTopic waits for a topic's metadata as Kafka's producer does.
func findTopic(ctx context.Context, c *tool.Client, log *logger, topic string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_, err := awaitTopic(ctx, c, log, topic, true)
	if err != nil && ctx.Err() != nil {
		return tool.Throw(tool.KafkaErrors+"TimeoutException", "Topic %s not present in metadata after %d ms.", topic, limit.Milliseconds())
	}
	return err
}

func isTimeout(err error) bool {
	return err != nil && tool.AsException(err).Class == tool.KafkaErrors+"TimeoutException"
}

// checkSize rejects a batch of one record that exceeds max.request.size or buffer.memory.
func checkSize(size, requestSize, memory int) error {
	const class = tool.KafkaErrors + "RecordTooLargeException"
	switch {
	case size > requestSize:
		return tool.Throw(class, "The message is %d bytes when serialized which is larger than %d, "+
			"which is the value of the max.request.size configuration.", size, requestSize)
	case size > memory:
		return tool.Throw(class, "The message is %d bytes when serialized which is larger than the total memory buffer "+
			"you have configured with the buffer.memory configuration.", size)
	}
	return nil
}

// deliver sends records and stores the result of each in failures. It resends those whose partition is unavailable,
// until delivery.timeout.ms has passed. It returns an error if further records would fail in the same way.
func (s *sender) deliver(ctx context.Context, records []*kgo.Record, failures []error) error {
	ctx, cancel := context.WithTimeout(ctx, s.deliveryTimeout)
	defer cancel()
	c, err := s.client(ctx, s.isLarge(records[0]))
	if err != nil {
		copy(failures, slices.Repeat([]error{err}, len(failures)))
		return err
	}
	var pending sync.WaitGroup
	for first := true; ctx.Err() == nil || first; first = false {
		for i, r := range records {
			if first || isUnavailable(failures[i]) {
				pending.Add(1)
				r.Topic = s.topic
				c.Kafka.Produce(context.WithoutCancel(ctx), r, func(_ *kgo.Record, err error) {
					failures[i] = err
					pending.Done()
				})
			}
		}
		if c.Kafka.Flush(ctx) != nil {
			s.closeClients() // fails the records that are in flight
		}
		pending.Wait()
		i := slices.IndexFunc(failures, isUnavailable)
		if i < 0 || s.retries == 0 && ctx.Err() == nil {
			return nil
		}
		if ctx.Err() == nil {
			s.log.warn("Waiting for topic "+s.topic, failures[i])
			_ = backoff.Sleep(ctx, 100*time.Millisecond) // the loop checks ctx
		}
	}
	s.timedOut = true
	expired := tool.Throw(tool.KafkaErrors+"TimeoutException", "Expiring record(s) for %s: %d ms has passed since batch creation",
		s.topic, s.deliveryTimeout.Milliseconds())
	if errors.Is(ctx.Err(), context.Canceled) {
		expired = tool.Throw(tool.KafkaException, "Producer is closed forcefully.")
	}
	for i, err := range failures {
		if isUnavailable(err) {
			failures[i] = expired
		}
	}
	return expired
}

// isUnavailable reports whether a record failed because its leader could not be found or reached. franz-go counts
// such failures as retries, but Kafka's producer keeps the record until the leader is back.
func isUnavailable(err error) bool {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code == kerr.LeaderNotAvailable || code == kerr.NotLeaderForPartition || code == kerr.UnknownTopicOrPartition
	}
	return err != nil
}
