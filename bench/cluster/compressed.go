//go:build linux

package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/internal/net/peer"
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
	codecs := []string{"none", "lz4", "snappy", "zstd", "gzip"}
	c.create("small", 16, 1)
	together(16, func(i int, _ *peer.Client) { c.produceBatches("small", int32(i), 100, 10_000) }) // lets the JVM compile the request path
	c.create("warm-up", partitions, 1)
	for _, codec := range codecs {
		producer.produce(order{topic: "warm-up", count: records, codecs: []string{codec}})
	}
	c.await("the warm-up", func() bool { return produced.count() == len(codecs)*records })
	produced.take()
	for _, codec := range codecs {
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

// leastCost returns the CPU time per record that this process needs to decompress the batches of a partition with gregor's
// libraries, and to write them to a file. It has no socket, and never waits, so the processor's caches stay warm.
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
	decompress, count, began := c.newDecompressor(), 0, now()
	for b, err := range record.Batches(stored.Bytes()) {
		c.must(err)
		if err := decompress(b.Codec(), b[record.HeaderSize:]); err != nil {
			c.must(fmt.Errorf("batch %d of %s: %w", b.BaseOffset(), name, err))
		}
		_, err = f.Write(b)
		c.must(err)
		count += int(b.Count())
	}
	return float64((now() - began).Microseconds()) / float64(count)
}

// newDecompressor returns a function that decompresses the records of a batch from Java's producer, and discards them.
func (c *cluster) newDecompressor() func(record.Codec, []byte) error {
	zstdDecoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	c.must(err)
	gzipReader, lz4Reader, buf := new(gzip.Reader), lz4.NewReader(nil), make([]byte, 1<<20)
	return func(codec record.Codec, data []byte) (err error) {
		switch codec {
		case record.Zstd:
			_, err = zstdDecoder.DecodeAll(data, buf[:0])
		case record.Snappy:
			_, err = xerial.DecodeInto(buf[:0], data)
		case record.LZ4:
			lz4Reader.Reset(bytes.NewReader(data))
			_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{lz4Reader}, buf)
		case record.Gzip:
			if err = gzipReader.Reset(bytes.NewReader(data)); err == nil {
				_, err = gzipReader.WriteTo(io.Discard)
			}
		}
		return err
	}
}
