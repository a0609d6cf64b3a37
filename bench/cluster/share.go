//go:build linux

package main

import (
	"flag"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

var (
	shareTime = flag.Duration("share.time", 2*time.Second, "the longest time of a round of -what share; -what sharelatency and shareidle scale with it")
	shareAcks = flag.String("share.acks", "", "run only the styles of acknowledgement of -what share whose description contains this text")
)

const (
	sharePartitions = 10
	shareRecordSize = 1024
)

// shareProperties let a single node serve share groups of 1,000 members, which get their assignments without a delay.
const shareProperties = `share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
group.share.max.size=1000
group.share.assignment.interval.ms=0
group.share.initialize.retry.interval.ms=1000
`

// An acknowledgementStyle accepts all records of an acquired range. It may stop at the deadline, and returns how many
// records it has accepted.
type acknowledgementStyle struct {
	name   string
	accept func(s *shareConsumer, r acquiredRange, deadline time.Time) int64
}

func (a acknowledgementStyle) selected() bool { return strings.Contains(a.name, *shareAcks) }

var acknowledgementStyles = []acknowledgementStyle{
	{"one request per record", func(s *shareConsumer, r acquiredRange, deadline time.Time) int64 {
		offset := r.FirstOffset
		for ; offset <= r.LastOffset && time.Now().Before(deadline); offset++ {
			s.accept(offset, offset, 1)
			s.acknowledge()
		}
		return offset - r.FirstOffset
	}},
	{"one type per record in the next fetch", func(s *shareConsumer, r acquiredRange, _ time.Time) int64 {
		s.accept(r.FirstOffset, r.LastOffset, int(r.LastOffset-r.FirstOffset+1))
		return r.LastOffset - r.FirstOffset + 1
	}},
	// Kafka's Java consumer merges adjacent acknowledgements of the same type in this way.
	{"merged into ranges in the next fetch", func(s *shareConsumer, r acquiredRange, _ time.Time) int64 {
		s.accept(r.FirstOffset, r.LastOffset, 1)
		return r.LastOffset - r.FirstOffset + 1
	}},
}

// shareThroughput lets one consumer per partition work through a backlog of 1 KiB records. Each round uses a new group.
func shareThroughput(c *cluster) {
	const batches, perBatch = 2000, 15 // a producer's default batch.size holds 15 records
	c.create("t", sharePartitions, 1)
	b := record.NewBuilder(record.BuilderOptions{})
	for i := range int64(perBatch) {
		c.must(b.Append(record.Record{Offset: i, Timestamp: time.Now().UnixMilli(), Value: make([]byte, shareRecordSize)}))
	}
	batch := b.Build()
	for p := range int32(sharePartitions) {
		for range batches {
			for len(c.produce(c.clients[1], "t", []int32{p}, batch, -1)) > 0 {
				time.Sleep(10 * time.Millisecond)
			}
		}
	}
	for i, style := range acknowledgementStyles {
		if !style.selected() {
			continue
		}
		var rates, costs []float64
		for round := range *rounds {
			c.endTurn()
			g := c.newShareGroup(fmt.Sprint("g", i, "-", round), sharePartitions)
			began, before := time.Now(), c.processorTime(1)
			accepted := float64(g.work(style, batches*perBatch, began.Add(*shareTime)))
			rates, costs = append(rates, accepted/time.Since(began).Seconds()), append(costs, float64(c.processorTime(1)-before)/accepted)
		}
		c.report("1 KiB records acknowledged, "+style.name, "per second", afterWarmUp(rates))
		c.report("CPU time per record, "+style.name, "µs", afterWarmUp(costs)/1000)
	}
}

// work accepts the records of each partition until the deadline or the end of the backlog, and returns their number.
func (g *shareGroup) work(style acknowledgementStyle, backlog int64, deadline time.Time) int64 {
	var total atomic.Int64
	together(sharePartitions, func(i int, client *peer.Client) {
		s, accepted := g.consumer(client, i, int32(i)), int64(0)
		for accepted < backlog && time.Now().Before(deadline) {
			for _, r := range s.fetch() {
				if r.DeliveryCount != 1 {
					g.c.must(fmt.Errorf("offset %d of partition %d was delivered %d times", r.FirstOffset, i, r.DeliveryCount))
				}
				accepted += style.accept(s, r, deadline)
			}
		}
		s.close()
		total.Add(accepted)
	})
	return total.Load()
}

// shareLatency measures the time from sending a record until one of four waiting consumers has acquired it. The producer
// waits for a millisecond after each record. The first half of the rounds is a warm-up.
func shareLatency(c *cluster) {
	c.create("t", 1, 1)
	g, count := c.newShareGroup("g", 1), max(1, shareTime.Milliseconds()/2)
	var latencies []time.Duration
	for round := range int64(*rounds) {
		c.endTurn()
		times := g.timeDeliveries(round*count, count)
		if round >= int64(*rounds/2) {
			latencies = append(latencies, times...)
		}
	}
	c.report("record produced to record acquired, p50", "µs", float64(quantile(latencies, 0.5))/1000)
	c.report("record produced to record acquired, p99", "µs", float64(quantile(latencies, 0.99))/1000)
}

// timeDeliveries produces count records, of which the first gets the offset base, and returns the latency of each.
func (g *shareGroup) timeDeliveries(base, count int64) (latencies []time.Duration) {
	const consumers = 4
	sent, acquired := make([]time.Time, count), make([]time.Time, count)
	var producer sync.WaitGroup
	producer.Go(func() {
		time.Sleep(50 * time.Millisecond) // until the consumers are waiting
		batch := batchOf(shareRecordSize)
		for i := range sent {
			sent[i] = time.Now()
			g.c.awaitAccepted(1, []int32{0}, batch, sent[i]) // sleeps for a millisecond afterwards
		}
	})
	var delivered atomic.Int64
	together(consumers, func(i int, client *peer.Client) {
		s := g.consumer(client, i, 0)
		for delivered.Load() < count {
			for _, r := range s.fetch() {
				for offset, now := r.FirstOffset, time.Now(); offset <= r.LastOffset; offset++ {
					acquired[offset-base] = now
					delivered.Add(1)
				}
				s.accept(r.FirstOffset, r.LastOffset, 1)
			}
		}
		s.close()
	})
	producer.Wait()
	for i := range sent {
		latencies = append(latencies, acquired[i].Sub(sent[i]))
	}
	return latencies
}

// shareIdle measures 1,000 members of one group that wait for records. Like Kafka's consumer, each repeats its fetch every
// 500 ms and sends heartbeats on a second connection. The first half of the time is a warm-up.
func shareIdle(c *cluster) {
	const consumers = 1000
	c.create("t", sharePartitions, 1)
	g, watched := c.newShareGroup("g", sharePartitions), 6**shareTime
	memory, done := c.resident(1), make(chan struct{})
	wait := func(d time.Duration) bool {
		select {
		case <-done:
			return false
		case <-time.After(d):
			return true
		}
	}
	var fetches atomic.Int64
	var all sync.WaitGroup
	all.Go(func() {
		together(consumers, func(i int, client *peer.Client) {
			req := g.joinRequest(i)
			for interval := time.Duration(i) * min(watched/2, 5*time.Second) / consumers; wait(interval); {
				interval = time.Duration(g.heartbeat(client, req).HeartbeatIntervalMillis) * time.Millisecond
			}
		})
	})
	all.Go(func() {
		together(consumers, func(i int, client *peer.Client) {
			s := g.consumer(client, i, int32(i%sharePartitions))
			for delay := time.Duration(i) * shareMaxWait / consumers; wait(delay); delay = 0 {
				s.fetch()
				fetches.Add(1)
			}
		})
	})
	time.Sleep(watched)
	began, spent, fetched := time.Now(), c.processorTime(1), fetches.Load()
	time.Sleep(watched)
	c.report("1,000 idle share consumers on 10 partitions: CPU use", "% of a core", 100*float64(c.processorTime(1)-spent)/float64(time.Since(began)))
	c.report("their empty fetches", "per second", float64(fetches.Load()-fetched)/time.Since(began).Seconds())
	c.report("resident memory per consumer", "KiB", float64(c.resident(1)-memory)/consumers/1024)
	close(done)
	all.Wait()
}
