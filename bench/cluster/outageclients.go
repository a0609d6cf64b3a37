//go:build linux

package main

import (
	"bufio"
	"context"
	"embed"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/bench/internal/probe"
)

// The topics of the two eager producers, which have no timeouts and no backoff.
const (
	eager = "eager" // shows the outage of the cluster itself
	feed  = "feed"  // all consumers read it, so that their figures do not include the delays of a library's producer
)

// The times between two records of a partition, which are also the resolution of the figures.
const (
	eagerInterval   = 10 * time.Millisecond
	libraryInterval = 50 * time.Millisecond
)

//go:embed clients/Outage.java clients/outage.py
var clientPrograms embed.FS

// A library runs a producer and a group consumer with default settings until ctx ends. Its topic and its group are called
// name.
type library func(ctx context.Context, c *cluster, name string, produced, consumed *probe.Gaps) error

var libraries = map[string]library{
	"franz-go":   runFranz,
	"java":       runProgram("Outage.java", "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"),
	"librdkafka": runProgram("outage.py", "python3"),
}

func seeds() []string { return []string{address(1), address(2), address(3)} }

func runEager(ctx context.Context, name string, interval time.Duration, produced *probe.Gaps) {
	p := probe.Producer{
		Nodes: []int32{1, 2, 3}, Topic: name, Partitions: outagePartitions, Interval: interval,
		Dial: func(ctx context.Context, node int32) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address(node))
		},
		Acknowledged: func(partition int32, _ time.Duration) { produced.Mark(partition, time.Now()) },
	}
	p.Run(ctx)
}

func runFranz(ctx context.Context, _ *cluster, name string, produced, consumed *probe.Gaps) error {
	producer, err := kgo.NewClient(kgo.SeedBrokers(seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer producer.Close()
	consumer, err := kgo.NewClient(kgo.SeedBrokers(seeds()...), kgo.ConsumerGroup(name), kgo.ConsumeTopics(feed), kgo.WithContext(ctx))
	if err != nil {
		return err
	}
	defer consumer.Close()
	go func() {
		for ctx.Err() == nil {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { consumed.Mark(r.Partition, time.Now()) })
		}
	}()
	for ; ctx.Err() == nil; time.Sleep(libraryInterval) {
		for p := range int32(outagePartitions) {
			producer.Produce(ctx, &kgo.Record{Topic: name, Partition: p, Value: make([]byte, 100)}, func(_ *kgo.Record, err error) {
				if err == nil {
					produced.Mark(p, time.Now())
				} else if ctx.Err() == nil {
					log.Printf("franz-go producer: %v", err)
				}
			})
		}
	}
	return nil
}

// runProgram returns a library that runs one of clientPrograms. The program's arguments are the bootstrap servers, the
// name of its topic and group, the topic to consume, the number of partitions, and the milliseconds between two records.
// It prints "producer PARTITION" for an acknowledgment and "consumer PARTITION" for received records, and exits when its
// standard input is closed.
func runProgram(file string, interpreter ...string) library {
	return func(ctx context.Context, c *cluster, name string, produced, consumed *probe.Gaps) error {
		source, err := clientPrograms.ReadFile("clients/" + file)
		if err != nil {
			return err
		}
		path := filepath.Join(c.dir, file)
		if err := os.WriteFile(path, source, 0o644); err != nil {
			return err
		}
		args := []string{path, strings.Join(seeds(), ","), name, feed, fmt.Sprint(outagePartitions), fmt.Sprint(libraryInterval.Milliseconds())}
		cmd := exec.CommandContext(ctx, interpreter[0], slices.Concat(interpreter[1:], args)...)
		cmd.Stderr = os.Stderr
		in, err := cmd.StdinPipe()
		if err != nil {
			return err
		}
		cmd.Cancel = in.Close
		out, err := cmd.StdoutPipe()
		if err != nil {
			return err
		}
		if err := cmd.Start(); err != nil {
			return err
		}
		roles := map[string]*probe.Gaps{"producer": produced, "consumer": consumed}
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var role string
			var partition int32
			if _, err := fmt.Sscan(lines.Text(), &role, &partition); err == nil && roles[role] != nil {
				roles[role].Mark(partition, time.Now())
			} else {
				log.Printf("%s: %s", name, lines.Text())
			}
		}
		err = cmd.Wait()
		if ctx.Err() == nil {
			return fmt.Errorf("the %s client exited (%v); java needs Kafka's jars in CLASSPATH, and librdkafka the Python package confluent-kafka", name, err)
		}
		return nil
	}
}
