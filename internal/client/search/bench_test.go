package search

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/filter"
)

const benchRecords = 200_000 // of 1 KiB

// A bench is a broker in this process, on loopback, with uncompressed JSON records in the 4 partitions of "t".
type bench struct {
	*testing.B
	brokers  admin.Brokers
	producer *kgo.Client
	value    []byte
	query    Query // matches nothing
}

func newBench(b *testing.B) *bench {
	n := &bench{B: b, brokers: admin.Brokers{Addresses: []string{gregortest.NewBroker(b).Addr()}}, value: []byte(`{"id":1`)}
	for i := 0; len(n.value) < 1000; i++ {
		n.value = fmt.Appendf(n.value, `,"text%d":"some words of text %d","n%d":%d`, i, i, i, i*7919)
	}
	n.value = append(n.value, '}')
	var err error
	n.producer, err = n.brokers.Open(b.Context(), kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(64<<10), kgo.ProducerLinger(0))
	n.must(err)
	b.Cleanup(n.producer.Close)
	_, err = kadm.NewClient(n.producer).CreateTopic(b.Context(), 4, 1, nil, "t")
	n.must(err)
	for i := range benchRecords {
		n.producer.Produce(b.Context(), &kgo.Record{Key: fmt.Append(nil, i), Value: n.value}, nil)
	}
	n.must(n.producer.Flush(b.Context()))
	n.query = Query{Topic: "t", Budget: Budget{Time: time.Hour}}
	n.query.Filter, err = filter.New("order-4711", "", nil)
	n.must(err)
	return n
}

func (n *bench) must(err error) {
	if err != nil {
		n.Fatal(err)
	}
}

// BenchmarkSubstring reports the speed of a search relative to a franz-go consumer that only counts records.
func BenchmarkSubstring(b *testing.B) {
	n := newBench(b)
	var plain, newest, oldest time.Duration
	search := func(q Query, total *time.Duration) {
		start := time.Now()
		result, err := Run(b.Context(), n.brokers, q, nil)
		*total += time.Since(start)
		if err != nil || !result.Complete || result.Scanned != benchRecords {
			b.Fatal(result, err)
		}
	}
	for b.Loop() {
		start := time.Now()
		consumer, err := n.brokers.Open(b.Context(), kgo.ConsumeTopics("t"))
		n.must(err)
		for count := 0; count < benchRecords; {
			fetches := consumer.PollFetches(b.Context())
			n.must(fetches.Err())
			count += fetches.NumRecords()
		}
		plain += time.Since(start)
		consumer.Close()

		q := n.query
		search(q, &newest)
		q.Oldest = true
		search(q, &oldest)
	}
	b.ReportMetric(float64(b.N*benchRecords*len(n.value))/1e6/plain.Seconds(), "plain-MB/s")
	b.ReportMetric(plain.Seconds()/newest.Seconds(), "newest/plain")
	b.ReportMetric(plain.Seconds()/oldest.Seconds(), "oldest/plain")
}

// BenchmarkProduceLatency reports the p99 of single produce requests, one per millisecond, with a search and a tail
// running in the broker's process, relative to the p99 without them.
func BenchmarkProduceLatency(b *testing.B) {
	n := newBench(b)
	var alone, disturbed []time.Duration
	measure := func(latencies *[]time.Duration) {
		for range 1000 {
			time.Sleep(time.Millisecond)
			start := time.Now()
			n.must(n.producer.ProduceSync(b.Context(), &kgo.Record{Value: bytes.Clone(n.value)}).FirstErr())
			*latencies = append(*latencies, time.Since(start))
		}
	}
	for b.Loop() {
		measure(&alone)
		ctx, cancel := context.WithCancel(b.Context())
		var readers sync.WaitGroup
		readers.Go(func() {
			for ctx.Err() == nil {
				if _, err := Run(ctx, n.brokers, n.query, nil); err != nil && ctx.Err() == nil {
					b.Error(err)
				}
			}
		})
		readers.Go(func() {
			if err := Tail(ctx, n.brokers, Query{Topic: "t"}, func([]*kgo.Record, Progress) error { return nil }); err != nil {
				b.Error(err)
			}
		})
		measure(&disturbed)
		cancel()
		readers.Wait()
	}
	p99 := func(list []time.Duration) float64 {
		slices.Sort(list)
		return float64(list[len(list)*99/100].Microseconds())
	}
	b.ReportMetric(p99(alone), "alone-p99-µs")
	b.ReportMetric(p99(disturbed), "searching-p99-µs")
	b.ReportMetric(p99(disturbed)/p99(alone), "searching/alone")
}
