package operator

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	mirroredGroup   = "g"
	transactionalID = "x"
	txnTimeout      = 5 * time.Second
	keysAlive       = 4 // a key of tableTopic is deleted after this many later keys, and never reused
)

// A caller has a connection to each broker of a cluster. It is for one goroutine.
type caller struct {
	brokers []*peer.Client
	at      map[string]int // the broker that has last served each purpose
}

func (r *run) newCaller() *caller {
	c := &caller{at: map[string]int{}}
	for _, n := range r.brokers {
		c.brokers = append(c.brokers, r.connect(n.host))
	}
	return c
}

func (c *caller) close() {
	for _, b := range c.brokers {
		b.Close()
	}
}

// call tries each broker once, until one serves the request or rejects it permanently. It stays with a broker while that one
// serves a purpose, so it also reaches leaders that do not know that they are deposed.
func call[R kmsg.Response](ctx context.Context, c *caller, purpose string, req kmsg.Request, version int16, code func(R) int16) (resp R, err error) {
	for range c.brokers {
		var received kmsg.Response
		received, err = c.brokers[c.at[purpose]].Request(ctx, req, version)
		if err == nil {
			resp = received.(R)
			err = kerr.ErrorForCode(code(resp))
		}
		if err == nil || isPermanent(err) {
			break
		}
		c.at[purpose] = (c.at[purpose] + 1) % len(c.brokers)
	}
	return resp, err
}

func isPermanent(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && !code.Retriable && code != kerr.ConcurrentTransactions
}

// initProducer returns a new producer ID, or the next epoch of a transactional ID.
func (c *caller) initProducer(ctx context.Context, txnID *string) (record.Producer, error) {
	req := &kmsg.InitProducerIDRequest{TransactionalID: txnID, TransactionTimeoutMillis: int32(txnTimeout.Milliseconds()), ProducerID: -1, ProducerEpoch: -1}
	resp, err := call(ctx, c, "producer", req, 5, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	if err != nil {
		return record.Producer{}, err
	}
	return record.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch}, nil
}

// A write is a batch with one record.
type write struct {
	partition  topic.Partition
	key, value string // an empty one is null
	sent       time.Time

	// These are set by its acknowledgement.
	offset int64
	acked  time.Time
}

// write sends w with acks=all. producer may be nil.
func (c *caller) write(ctx context.Context, w *write, producer *record.Producer, txnID *string) error {
	orNull := func(s string) []byte { return append([]byte(nil), s...) }
	b := record.NewBuilder(record.BuilderOptions{Producer: producer, Transactional: txnID != nil})
	must(b.Append(record.Record{Timestamp: w.sent.UnixMilli(), Key: orNull(w.key), Value: orNull(w.value)}))
	req := &kmsg.ProduceRequest{TransactionID: txnID, Acks: -1, TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{{
		Topic: w.partition.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: w.partition.Partition, Records: b.Build()}},
	}}}
	resp, err := call(ctx, c, w.partition.String(), req, 12, func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	if err == nil {
		w.offset, w.acked = resp.Topics[0].Partitions[0].BaseOffset, time.Now()
	}
	return err
}

// A load is the clients of one site. Any goroutine may call its methods.
type load struct {
	m       *mirrorRun
	site    *site
	busy    context.Context // ends when the clients must not begin further requests
	end     context.CancelFunc
	running sync.WaitGroup

	mu struct {
		sync.Mutex
		since   time.Time // the site may have lost the writes that were sent earlier
		acked   []write
		offsets []int64 // of the group: the last acknowledged commit, and the later ones
	}
}

// startLoad starts the clients at a site. The previous ones must have stopped.
func (m *mirrorRun) startLoad(s *site) {
	l := &load{m: m, site: s}
	l.busy, l.end = context.WithCancel(s.ctx)
	m.load = l
	spawn := func(client func(*caller, *rand.Rand)) {
		c, rng := s.newCaller(), s.fork()
		l.running.Go(func() {
			defer c.close()
			client(c, rng)
		})
	}
	for i := range int32(plainPartitionsMax) {
		spawn(func(c *caller, rng *rand.Rand) { l.produce(c, rng, topic.Partition{Topic: plainTopic, Partition: i}) })
	}
	if slices.Contains(m.topics, tableTopic) {
		spawn(func(c *caller, rng *rand.Rand) { l.produce(c, rng, tablePartition) })
	}
	if slices.Contains(m.topics, txnTopic) {
		spawn(l.transact)
	}
	spawn(l.commitOffsets)
	s.running.Go(l.running.Wait)
}

// stop returns when no request is in progress.
func (l *load) stop() {
	l.end()
	l.running.Wait()
}

// rest waits for a random time around an average, and reports whether the client must continue.
func (l *load) rest(rng *rand.Rand, average time.Duration) bool {
	sleep(l.busy, upTo(rng, 2*average))
	return l.busy.Err() == nil
}

func (l *load) add(w write) {
	l.m.acknowledged.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.sent.After(l.mu.since) {
		l.mu.acked = append(l.mu.acked, w)
	}
}

// forget drops the writes so far, because the site may have lost them.
func (l *load) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.since, l.mu.acked = time.Now(), nil
}

// ackedBefore returns the writes to a partition that were acknowledged before a time.
func (l *load) ackedBefore(p topic.Partition, t time.Time) (list []write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.mu.acked {
		if w.partition == p && w.acked.Before(t) {
			list = append(list, w)
		}
	}
	return list
}

// endBefore returns the offset after the writes of ackedBefore, or 0.
func (l *load) endBefore(p topic.Partition, t time.Time) (end int64) {
	for _, w := range l.ackedBefore(p, t) {
		end = max(end, w.offset+1)
	}
	return end
}

// newWrite returns a write with a unique value. Any goroutine may call it.
func (m *mirrorRun) newWrite(s *site, p topic.Partition) write {
	w := write{partition: p, value: fmt.Sprint(s.plan.site, m.numbers.Add(1)), sent: time.Now()}
	if p == tablePartition {
		w.key = w.value
	}
	return w
}

// produce is an idempotent producer. It often takes a new ID, because a broker takes a batch for a duplicate only if it is
// among the last five of a producer.
func (l *load) produce(c *caller, rng *rand.Rand, p topic.Partition) {
	ctx, producer := l.site.ctx, record.Producer{ID: -1}
	var w write
	for l.rest(rng, produceInterval) {
		if p.Partition >= l.m.partitionCount(p.Topic) {
			continue
		}
		if producer.ID < 0 {
			fresh, err := c.initProducer(ctx, nil)
			if err != nil {
				continue
			}
			producer = fresh
		}
		if w.sent.IsZero() {
			w = l.nextWrite(p)
		}
		err := c.write(ctx, &w, &producer, nil)
		if err == nil {
			l.add(w)
			producer.BaseSequence, w = producer.BaseSequence+1, write{}
		}
		if isPermanent(err) || err == nil && oneIn(rng, 8) {
			producer.ID, w = -1, write{}
		}
	}
}

// nextWrite alternates between new keys and tombstones in tablePartition.
func (l *load) nextWrite(p topic.Partition) write {
	w := l.m.newWrite(l.site, p)
	if p != tablePartition {
		return w
	}
	n := l.m.keys.Add(1)
	if n%2 == 0 {
		n, w.value = n-2*keysAlive, ""
	}
	w.key = fmt.Sprint("k", n/2)
	return w
}

// transact commits, aborts and abandons transactions. After each error it takes a new epoch.
func (l *load) transact(c *caller, rng *rand.Rand) {
	for l.rest(rng, produceInterval) {
		producer, err := c.initProducer(l.site.ctx, new(transactionalID))
		for ok := err == nil; ok && l.rest(rng, produceInterval); {
			ok = l.runTransaction(c, rng, &producer)
		}
	}
}

func (l *load) runTransaction(c *caller, rng *rand.Rand, producer *record.Producer) bool {
	ctx, w := l.site.ctx, l.m.newWrite(l.site, txnPartition)
	for _, p := range []topic.Partition{txnPartition, tablePartition} {
		w.partition, w.key = p, w.value
		if !slices.Contains(l.m.topics, p.Topic) {
			continue
		}
		if c.write(ctx, &w, producer, new(transactionalID)) != nil {
			return false
		}
		l.add(w)
	}
	if !l.rest(rng, produceInterval) && oneIn(rng, 2) || oneIn(rng, 10) {
		return false
	}
	end := &kmsg.EndTxnRequest{TransactionalID: transactionalID, ProducerID: producer.ID, ProducerEpoch: producer.Epoch, Commit: !oneIn(rng, 3)}
	if end.Commit {
		l.m.commits.Store(w.value, true)
	}
	resp, err := call(ctx, c, "producer", end, 5, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	if err == nil {
		producer.Epoch = resp.ProducerEpoch
	}
	return err == nil
}

// groupPartition is the partition for which mirroredGroup commits offsets.
var groupPartition = topic.Partition{Topic: plainTopic}

// commitOffsets commits positions shortly before the end of groupPartition.
func (l *load) commitOffsets(c *caller, rng *rand.Rand) {
	for l.rest(rng, 2*produceInterval) {
		offset := l.endBefore(groupPartition, time.Now()) - rng.Int64N(2)
		if offset <= 0 {
			continue
		}
		_, err := call(l.site.ctx, c, "", &kmsg.OffsetCommitRequest{Group: mirroredGroup, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: groupPartition.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}},
		}}}, 8, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		l.mu.Lock()
		if err == nil {
			l.mu.offsets = nil
		}
		l.mu.offsets = append(l.mu.offsets, offset)
		l.mu.Unlock()
	}
}

// lastCommits returns the group's last acknowledged offset, and the later ones whose outcome is unknown.
func (l *load) lastCommits() []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.mu.offsets)
}

// groupOffset returns the offset of mirroredGroup, or -1.
func (s *site) groupOffset() (offset int64) {
	req := &kmsg.OffsetFetchRequest{Group: mirroredGroup, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: groupPartition.Topic, Partitions: []int32{0}}}}
	s.await("reading the group's offset", patience, func() error {
		resp, err := call(s.ctx, s.operator, "group", req, 7, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode })
		if err == nil {
			offset = resp.Topics[0].Partitions[0].Offset
		}
		return err
	})
	return offset
}
