//go:build linux

package main

import (
	"context"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	plainTopic     = "load.plain" // the share group reads it too
	txnTopic       = "load.transactional"
	compactedTopic = "load.compacted"
	tieredTopic    = "load.tiered"
	validatedTopic = "load.validated"
	bulkTopic      = "load.bulk" // is tiered, and has full-size segments
	undeletedTopic = "undeleted" // appUser has no permission on it

	smallSize   = 200
	bulkSize    = 16 << 10
	maxInFlight = 1000 // records of one stream

	// deliveryLimit is how long a healthy cluster may take to acknowledge or deliver a record.
	deliveryLimit = 3 * time.Minute
)

var (
	smallTopics = []string{plainTopic, txnTopic, compactedTopic, tieredTopic, validatedTopic}
	loadTopics  = append(slices.Clone(smallTopics), bulkTopic)
)

// addStreams gives each library its own partitions.
func (l *ledger) addStreams() {
	for i, library := range libraries {
		index, txns := int32(i), &transactions{map[int64]outcome{}}
		for _, s := range []*stream{
			{partition: partition{plainTopic, index}},
			{partition: partition{txnTopic, 2 * index}, txns: txns},
			{partition: partition{txnTopic, 2*index + 1}, txns: txns},
			{partition: partition{compactedTopic, index}, keys: 100},
			{partition: partition{tieredTopic, index}},
			{partition: partition{validatedTopic, index}, avro: true},
		} {
			s.library, s.size = library, smallSize
			l.add(s)
		}
	}
	l.add(&stream{partition: partition{bulkTopic, 0}, library: "franz-go", size: bulkSize})
	l.add(&stream{partition: partition{undeletedTopic, 0}, size: smallSize})
}

// createTopics also creates the user of the load. All topics have the default segment.bytes, but only bulkTopic gets
// enough records to reach it. The others roll by time, so that retention, compaction and tiering act on them.
func (r *run) createTopics(ctx context.Context) error {
	create := func(topic string, partitions int, configs ...string) []string {
		args := strings.Fields(fmt.Sprintf("topics create %s -p %d -r 3 --config min.insync.replicas=2", topic, partitions))
		for config := range strings.FieldsSeq(strings.Join(configs, " ")) {
			args = append(args, "--config", config)
		}
		return args
	}
	if err := os.WriteFile(r.path("value.avsc"), []byte(`"bytes"`), 0o644); err != nil {
		return err
	}
	ms := retention.Milliseconds()
	roll := fmt.Sprint("segment.ms=", ms/10)
	tier := fmt.Sprint("remote.storage.enable=true local.retention.ms=", ms/5)
	return r.main.script(ctx,
		create(plainTopic, 3, roll), create(txnTopic, 6, roll), create(validatedTopic, 3, roll),
		create(compactedTopic, 3, roll, fmt.Sprint("cleanup.policy=compact min.cleanable.dirty.ratio=0.1 min.compaction.lag.ms=", ms/2)),
		create(tieredTopic, 3, roll, tier), create(bulkTopic, 1, tier), create(undeletedTopic, 1),
		create(inputTopic, inputPartitions), create(resultsTopic, 3),
		[]string{"schemas", "register", validatedTopic + "-value", r.path("value.avsc")},
		[]string{"configs", "set", "topic:" + validatedTopic, "confluent.value.schema.validation=true", "gregor.schema.validation=payload"},
		[]string{"users", "add", appUser, "--password-file", r.path("password")},
		[]string{"acls", "add", appUser, "all", "topic:streams.*"},
		[]string{"acls", "add", appUser, "read,write", "topic:load.*"},
		[]string{"acls", "add", appUser, "read", "group:*"},
		[]string{"acls", "add", appUser, "write", "transactional-id:*"},
		[]string{"configs", "set", "group:" + shareGroup, "share.auto.offset.reset=earliest"},
		[]string{"configs", "set", "cluster", "gregor.self.repair.enable=true"})
}

// startLoad returns when every consumer has received records of every producer.
func (r *run) startLoad(ctx context.Context, topics []string) error {
	ctx, r.killClients = context.WithCancel(ctx)
	for _, library := range libraries {
		to, err := r.newReporter(library)
		if err != nil {
			return err
		}
		var c client
		switch library {
		case "java":
			c, err = startProgram(ctx, to, java, "Client.java")
		case "librdkafka":
			c, err = startProgram(ctx, to, *python, "client.py")
		default:
			c, err = startFranz(ctx, to)
		}
		if err != nil {
			return err
		}
		r.clients[library] = c
		log.Printf("the %s client has started", library)
		c.consume()
		if library != "librdkafka" {
			c.share()
		}
	}
	return r.produceTo(ctx, topics)
}

// selected returns streams in a fixed order.
func (l *ledger) selected(keep func(*stream) bool) []*stream {
	list := slices.DeleteFunc(slices.Collect(maps.Values(l.streams)), func(s *stream) bool { return !keep(s) })
	slices.SortFunc(list, func(a, b *stream) int { return strings.Compare(a.String(), b.String()) })
	return list
}

// produceTo starts the producers of topics, which must include txnTopic, and waits until their records arrive.
func (r *run) produceTo(ctx context.Context, topics []string) error {
	r.draining.Store(false)
	ends := map[partition]int64{}
	for _, s := range r.ledger.selected(func(s *stream) bool { return slices.Contains(topics, s.topic) }) {
		ends[s.partition] = r.ledger.resume(s) + 1
		if s.txns == nil {
			r.producers.Go(func() { r.produce(ctx, s) })
		}
	}
	for library, c := range r.clients {
		streams := r.ledger.selected(func(s *stream) bool { return s.library == library && s.txns != nil })
		r.producers.Go(func() { r.transact(ctx, c, streams) })
	}
	return r.awaitDelivery(ctx, ends)
}

func (r *run) produce(ctx context.Context, s *stream) {
	perSecond := *smallRate
	if s.topic == bulkTopic {
		perSecond = *rate * (1 << 20) / bulkSize
	}
	began, due := time.Now(), 0.0
	for !r.draining.Load() && backoff.Sleep(ctx, 100*time.Millisecond) == nil {
		for ; due < time.Since(began).Seconds()*perSecond; due++ {
			if m, ok := r.ledger.next(s, maxInFlight, time.Now()); ok {
				r.clients[s.library].send(ctx, m)
			}
		}
	}
}

// transact runs transactions until the load ends. The last one is a commit, so that none stays open or unresolved.
func (r *run) transact(ctx context.Context, c client, streams []*stream) {
	for backoff.Sleep(ctx, 300*time.Millisecond) == nil {
		txn, messages := r.ledger.begin(streams, time.Now())
		o := c.transact(ctx, messages, planned(txn))
		if ctx.Err() != nil {
			return
		}
		r.ledger.end(streams, txn, o, time.Now())
		c.transacted(txn, o)
		if o == committed && r.draining.Load() {
			return
		}
	}
}

func (r *run) awaitDelivery(ctx context.Context, ends map[partition]int64) error {
	return await(ctx, "the consumers", deliveryLimit, func() error { return r.ledger.delivered(libraries, ends) })
}

// stopLoad returns when all records are acknowledged and delivered.
func (r *run) stopLoad(ctx context.Context) error {
	r.draining.Store(true)
	overdue := time.AfterFunc(deliveryLimit, func() { r.abort(failf("a transactional producer could not commit for %v", deliveryLimit)) })
	r.producers.Wait()
	overdue.Stop()
	if err := await(ctx, "the last acknowledgements", deliveryLimit, r.ledger.settled); err != nil {
		return err
	}
	return r.awaitDelivery(ctx, r.ledger.acknowledged())
}

// audit reads partitions from their start, except those of the given topics, and checks that they have every record that
// was acknowledged before the call. The groups cannot show that, because they read each record right after it was written.
func (c *cluster) audit(ctx context.Context, except ...string) error {
	ends := c.ledger.acknowledged()
	maps.DeleteFunc(ends, func(p partition, _ int64) bool { return slices.Contains(except, p.topic) })
	return c.auditUpTo(ctx, ends)
}

// auditUpTo checks that partitions have the records below the given numbers. It empties ends.
func (c *cluster) auditUpTo(ctx context.Context, ends map[partition]int64) error {
	reader := "the audit of the cluster " + c.name
	cursors, starts := map[partition]*cursor{}, map[string]map[int32]kgo.Offset{}
	for p := range ends {
		if starts[p.topic] == nil {
			starts[p.topic] = map[int32]kgo.Offset{}
		}
		cursors[p], starts[p.topic][p.index] = &cursor{}, kgo.NewOffset().AtStart()
	}
	consumer, err := c.client(adminUser, kgo.ConsumePartitions(starts), kgo.FetchMaxBytes(4<<20), kgo.FetchMaxWait(500*time.Millisecond), kgo.MetadataMinAge(time.Second))
	if err != nil {
		return err
	}
	defer consumer.Close()
	count := 0
	for progress := time.Now(); len(ends) > 0; {
		polling, cancel := context.WithTimeout(ctx, 5*time.Second)
		fetches := consumer.PollFetches(polling)
		cancel()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		fetches.EachPartition(func(fetched kgo.FetchTopicPartition) {
			p := partition{fetched.Topic, fetched.Partition}
			if ends[p] == 0 {
				return
			}
			if fetched.Err != nil {
				log.Printf("%s: %v: %v", reader, p, fetched.Err)
			}
			at := cursors[p]
			for _, r := range fetched.Records {
				expired := p.topic != undeletedTopic && mayHaveExpired(at, fetched.LogStartOffset, time.Since(r.Timestamp), *retention)
				if c.ledger.reread(reader, at, recordOf(r), expired) && c == c.main {
					c.shortened[p.topic] = true
				}
				count, progress = count+1, time.Now()
			}
			if at.seq >= ends[p] {
				delete(ends, p)
			}
		})
		for p, end := range ends {
			if time.Since(progress) > deliveryLimit {
				return failf("%s cannot read the acknowledged records %d to %d of %v", reader, cursors[p].seq, end-1, p)
			}
		}
	}
	log.Printf("%s has read %d records", reader, count)
	return c.ledger.err()
}

// mayHaveExpired reports whether retention explains absent records between a cursor and a record of the given age. The log
// must start after the cursor, and the record must be almost as old as the retention. It can be younger than its expired
// predecessor by the length of a stall, for which a quarter of the retention is allowed.
func mayHaveExpired(c *cursor, logStart int64, age, retention time.Duration) bool {
	return logStart > c.offset && age > retention*3/4
}
