//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/bench/internal/agedlog"
	"github.com/gregor-kafka/gregor/internal/net/peer"
)

var agedTime = flag.Duration("aged.time", 30*time.Second, "minimum duration of the load of -what agedbusy")

// The clients are paced, so that each server is offered the same load and the processors are not saturated.
const (
	busyProducers   = 30
	produceInterval = 50 * time.Millisecond
	coldReaders     = 40
	readInterval    = time.Second
)

// backgroundProperties shortens only the waits before the background tasks. Their rates keep the defaults.
const backgroundProperties = `log.retention.check.interval.ms=5000
log.cleaner.backoff.ms=1000
gregor.scrub.interval.ms=1000
gregor.http.listener=%s
`

func metricsAddress() string { return address(5) }

// A busyNode has work for the scrubber, retention and compaction.
type busyNode struct {
	*agedNode
	main      agedTopic
	expiring  agedTopic // its active segments roll after a few records
	compacted agedTopic // its segments are smaller, so that the load meets all stages of compaction
}

// installBusy installs the topics of a busyNode, and leaves the node stopped.
func installBusy(a *agedNode, partitions int) busyNode {
	full := batchesPerSegment()
	b := busyNode{a, mainTopic(partitions), newAgedTopic("expiring", 20, full, full, full-1), newAgedTopic("compacted", 16, full/16, 100)}
	a.install(b.topics()...)
	a.more += fmt.Sprintf(backgroundProperties, metricsAddress())
	return b
}

func (b busyNode) topics() []agedTopic { return []agedTopic{b.main, b.expiring, b.compacted} }

func agedBusy(a *agedNode) error {
	b := installBusy(a, *agedPartitions)
	if err := a.startCold(b.topics()...); err != nil {
		return err
	}
	// This warms up the JVM's compiler.
	for count, began := 0, time.Now(); count < 50_000 && time.Since(began) < *agedTime/2; count += b.main.partitions {
		if _, err := a.writeEach(b.main, keyedBatch()); err != nil {
			return err
		}
	}
	return b.measure()
}

// measure reports the produce latency during cold reads and background tasks. It fails unless each task made progress.
func (b busyNode) measure() error {
	for _, t := range b.topics() { // agedMemory measures the first writes
		if _, err := b.writeEach(t, keyedBatch()); err != nil {
			return err
		}
	}
	before, err := b.scrubbedBytes()
	if err != nil {
		return err
	}
	if err := b.phase("busy disk", *agedLatency, b.load); err != nil {
		return err
	}
	after, err := b.scrubbedBytes()
	if err != nil {
		return err
	}
	if !b.kafka {
		if after <= before {
			return errors.New("gregor_scrub_read_bytes did not grow during the load")
		}
		b.reportMemory("busy disk: scrubbed", int64(after-before))
	}
	return b.verifyCompaction()
}

// load runs the clients for -aged.time, and then until retention has ended and a partition is compacted.
func (b busyNode) load() error {
	b.setTopicConfig(b.compacted.name, "cleanup.policy", "compact")
	b.setTopicConfig(b.expiring.name, "retention.bytes", fmt.Sprint(*agedSegmentMiB<<20))

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	began := time.Now()
	var watcher sync.WaitGroup
	watcher.Go(func() {
		defer stop()
		for ctx.Err() == nil && (time.Since(began) < *agedTime || len(b.shrunk(b.expiring)) < b.expiring.partitions || len(b.shrunk(b.compacted)) == 0) {
			time.Sleep(100 * time.Millisecond)
		}
	})
	var fetched atomic.Int64
	latencies := make([][]time.Duration, busyProducers)
	err := firstError(busyProducers+coldReaders, func(i int, client *peer.Client) (err error) {
		defer stop()
		if i >= busyProducers {
			return b.runReader(ctx, client, i-busyProducers, &fetched)
		}
		latencies[i], err = b.runProducer(ctx, client, i)
		return err
	})
	watcher.Wait()
	if err != nil {
		return err
	}
	all, seconds := slices.Concat(latencies...), time.Since(began).Seconds()
	b.reportTime("busy disk: produce latency, p50", quantile(all, 0.5))
	b.reportTime("busy disk: produce latency, p99", quantile(all, 0.99))
	b.reportTime("busy disk: longest stall of a producer", quantile(all, 1))
	b.report("busy disk: records produced", "per second", float64(len(all))/seconds)
	b.report("busy disk: old records fetched", "MB/s", float64(fetched.Load())/1e6/seconds)
	b.report("busy disk: partitions compacted", "count", float64(len(b.shrunk(b.compacted))))
	b.report("busy disk: duration", "s", seconds)
	return nil
}

// runProducer writes to the partitions of all topics in turn, and returns the latency of each request.
func (b busyNode) runProducer(ctx context.Context, client *peer.Client, number int) (latencies []time.Duration, err error) {
	total := b.main.partitions + b.expiring.partitions + b.compacted.partitions
	time.Sleep(produceInterval * time.Duration(number) / busyProducers)
	err = every(ctx, produceInterval, func() error {
		topics, p := b.topics(), (number*total/busyProducers+len(latencies))%total
		for p >= topics[0].partitions {
			topics, p = topics[1:], p-topics[0].partitions
		}
		batch, began := keyedBatch(), time.Now()
		_, err := b.write(client, topics[0], int32(p), batch)
		latencies = append(latencies, time.Since(began))
		return err
	})
	return latencies, err
}

// runReader consumes old records that no other reader fetches, and adds their size to fetched.
func (b busyNode) runReader(ctx context.Context, client *peer.Client, number int, fetched *atomic.Int64) error {
	cursors := []cursor{{int32(number % b.main.partitions), b.main.ActiveBase() * int64(coldReaders-1-number) / coldReaders}}
	time.Sleep(readInterval * time.Duration(number) / coldReaders)
	return every(ctx, readInterval, func() error {
		received, err := b.poll(client, b.main, cursors, 1<<20)
		fetched.Add(received)
		return err
	})
}

// every calls f at once and then at most once in each interval, until f fails or ctx ends.
func every(ctx context.Context, interval time.Duration, f func() error) error {
	for ticks := time.Tick(interval); ; {
		if err := f(); err != nil {
			return err
		}
		select {
		case <-ticks:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}

// shrunk returns the partitions whose first segment was deleted or compacted.
func (b busyNode) shrunk(t agedTopic) (partitions []int32) {
	for p := range int32(t.partitions) {
		if b.disk.Size(t.path(p, agedlog.FileName(0, ".log"))) < t.Bases[1]*agedlog.BatchSize {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// verifyCompaction checks that the compacted partitions have the last record of each key.
func (b busyNode) verifyCompaction() error {
	t := b.compacted
	for _, p := range b.shrunk(t) {
		cursors := []cursor{{p, t.End - t.Keys}}
		for missing := t.Keys * agedlog.BatchSize; missing > 0; {
			received, err := b.poll(b.clients[1], t, cursors, 1<<20)
			if err != nil {
				return err
			}
			missing -= received
		}
	}
	return nil
}

// scrubbedBytes returns the progress of the current scrub. Kafka has no scrubber.
func (b busyNode) scrubbedBytes() (float64, error) {
	if b.kafka {
		return 0, nil
	}
	resp, err := http.Get("http://" + metricsAddress() + "/metrics")
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err
	}
	return numberAfter(text, "gregor_scrub_read_bytes")
}
