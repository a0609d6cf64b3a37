//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// compressed measures a node's CPU time while Java's producer sends JSON events as fast as it can, with each codec and
// otherwise default settings. Kafka has no header-only validation, so its figure for that row is the usual one.
func compressed(c *cluster) {
	const partitions, records, repeats = 12, 300_000, 3
	site := newClientSite(c)
	defer site.close()
	var produced latencies
	producer := site.start("java", observer{produced: produced.observe})
	cost := func(name, codec string, configs ...kmsg.CreateTopicsRequestTopicConfig) float64 {
		c.createBy(c.clients[1], kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 1, Configs: configs})
		var costs []float64
		for range repeats {
			c.endTurn()
			costs = append(costs, c.cpuPer(records, func() {
				producer.produce(order{topic: name, count: records, codecs: []string{codec}})
				c.await("the producer", func() bool { return produced.count() == records })
			}))
			produced.take()
		}
		return quantile(costs, 0.5) / 1000
	}
	cost("warm-up", "none")
	for _, codec := range []string{"none", "lz4", "snappy", "zstd", "gzip"} {
		full := cost(codec, codec)
		c.report(codec+": CPU time", "µs per record", full)
		if codec == "none" {
			continue
		}
		if !c.kafka {
			full = cost("trusted-"+codec, codec, kmsg.CreateTopicsRequestTopicConfig{Name: "gregor.compressed.validation", Value: new("header")})
			c.report(codec+": decompression and the write alone", "µs per record", c.leastCost(codec))
		}
		c.report(codec+": CPU time with header-only validation", "µs per record", full)
	}
}

// leastCost returns the CPU time per record that this process needs to decompress the batches of a partition with franz-go's
// codecs, and to write them to a file. It has no socket, and never waits, so the processor's caches stay warm.
func (c *cluster) leastCost(name string) (micros float64) {
	const records = 20_000
	var stored bytes.Buffer
	c.drain(&stored, c.clients[1], name, records)
	f, err := os.Create(filepath.Join(c.dir, "copy"))
	c.must(err)
	defer f.Close()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	now := func() time.Duration {
		var t unix.Timespec
		c.must(unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t))
		return time.Duration(t.Nano())
	}
	decompressor, count, began := kgo.DefaultDecompressor(), 0, now()
	for b, err := range record.Batches(stored.Bytes()) {
		c.must(err)
		if _, err = decompressor.Decompress(b[record.HeaderSize:], kgo.CompressionCodecType(b.Codec())); err != nil {
			c.must(fmt.Errorf("batch %d of %s: %w", b.BaseOffset(), name, err))
		}
		_, err = f.Write(b)
		c.must(err)
		count += int(b.Count())
	}
	return float64((now() - began).Microseconds()) / float64(count)
}
