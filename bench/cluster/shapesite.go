//go:build linux

package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// fetchMaxWait is the default of the Java consumer and of librdkafka.
const fetchMaxWait = 500 * time.Millisecond

// A shapeSite has the topics and franz-go clients that the shapes share.
type shapeSite struct {
	*clientSite
	producer *kgo.Client
	admin    *kadm.Client
	topics   map[int]*shapeTopic // by their number of partitions
	names    int
}

type shapeTopic struct {
	name                string
	partitions, records int
}

func newShapeSite(c *cluster) *shapeSite {
	s := &shapeSite{clientSite: newClientSite(c), topics: map[int]*shapeTopic{}}
	s.producer = s.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.admin = kadm.NewClient(s.producer)
	context.AfterFunc(s.ctx, s.producer.Close)
	return s
}

func (s *shapeSite) newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.servers...), kgo.DisableClientMetrics())...)
	s.must(err)
	return client
}

// newName returns an unused name for a topic or group.
func (s *shapeSite) newName() string {
	s.names++
	return fmt.Sprint("shape-", s.names)
}

// topic returns the topic with that many partitions, none of which is empty.
func (s *shapeSite) topic(partitions int) *shapeTopic {
	t := s.topics[partitions]
	if t == nil {
		t = &shapeTopic{name: s.newName(), partitions: partitions}
		s.topics[partitions] = t
		s.create(t.name, int32(partitions), 1)
		s.awaitInSync(t.name)
		s.write(t, partitions)
	}
	return t
}

// write produces events to the partitions in turn, and waits for their acknowledgements.
func (s *shapeSite) write(t *shapeTopic, count int) {
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Topic: t.name, Partition: int32(t.records % t.partitions), Value: eventValue(time.Now(), s.events[t.records%len(s.events)])}
		t.records++
	}
	s.must(s.producer.ProduceSync(s.ctx, records...).FirstErr())
}

// costOfEach returns the node's mean CPU time for count calls of f, in nanoseconds.
func (s *shapeSite) costOfEach(count int, f func()) float64 {
	return s.cpuPer(int64(count), func() {
		for range count {
			f()
		}
	})
}

// mustList ends the program unless a response has all partitions and no error.
func (s *shapeSite) mustList(want, got int, err error) {
	s.must(err)
	if got != want {
		s.must(fmt.Errorf("a response lists %d of %d partitions", got, want))
	}
}

// shapeReaders are consumers that each read all of a topic.
type shapeReaders struct {
	topic    *shapeTopic
	clients  []*kgo.Client
	received atomic.Int64
	polling  sync.WaitGroup
}

// startReaders returns when its consumers have reached the end of the topic.
func (s *shapeSite) startReaders(t *shapeTopic, count int, options ...kgo.Opt) *shapeReaders {
	r := &shapeReaders{topic: t}
	for range count {
		client := s.newClient(append(options, kgo.ConsumeTopics(t.name), kgo.FetchMaxWait(fetchMaxWait))...)
		r.clients = append(r.clients, client)
		r.polling.Go(func() {
			for fetches := client.PollFetches(s.ctx); !fetches.IsClientClosed(); fetches = client.PollFetches(s.ctx) {
				r.received.Add(int64(fetches.NumRecords()))
			}
		})
	}
	r.catchUp()
	return r
}

// catchUp waits until every consumer has every record. It polls more often than cluster.await, because the node's idle time
// counts too.
func (r *shapeReaders) catchUp() {
	want := int64(len(r.clients) * r.topic.records)
	for began := time.Now(); r.received.Load() != want; time.Sleep(time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			fail(fmt.Errorf("the consumers of %s have received %d records instead of %d", r.topic.name, r.received.Load(), want))
		}
	}
}

func (r *shapeReaders) stop() {
	for _, client := range r.clients {
		r.polling.Go(client.Close)
	}
	r.polling.Wait()
}
