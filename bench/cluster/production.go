//go:build linux

package main

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	productionRate   = flag.Int("production.rate", 200, "records per second of -what production, half from each library")
	productionCodecs = flag.String("production.codecs", "none,gzip,snappy,lz4,zstd", "the codecs of -what production; each library runs one producer for each")
	productionWarmUp = flag.Duration("production.warmup", time.Minute, "how long -what production runs before it measures")
	productionTime   = flag.Duration("production.time", 20*time.Second, "how long -what production measures at each round-trip time")
)

const productionPartitions = 500

// roundTrips are the delays between brokers: on one machine, between the zones of a region, and between regions.
var roundTrips = []time.Duration{0, 2 * time.Millisecond, 30 * time.Millisecond}

// replicatedProperties restores Kafka's defaults for the internal topics and for groups.
const replicatedProperties = `offsets.topic.replication.factor=3
transaction.state.log.replication.factor=3
transaction.state.log.min.isr=2
group.consumer.min.heartbeat.interval.ms=5000
group.consumer.heartbeat.interval.ms=5000
`

// latencies collects the latencies of records. It is safe for concurrent use.
type latencies struct {
	mu   sync.Mutex
	list []time.Duration
}

func (l *latencies) observe(_ string, _ int32, latency time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, latency)
}

func (l *latencies) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.list)
}

// take returns the latencies since the previous call.
func (l *latencies) take() (list []time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	list, l.list = l.list, nil
	return list
}

// A productionLoad is two libraries that produce to one topic, and three groups that each read all of it.
type productionLoad struct {
	*clientSite
	producers          []client
	produced, consumed latencies
}

const productionGroups = 3

// production measures a cluster under clients with default settings: JSON events at a fixed rate, all codecs, 500 partitions
// with three replicas, acks=all, and TLS on all connections that carry records. Latencies count from the time at which a
// record was due.
func production(c *cluster) {
	c.awaitBrokers()
	c.createBy(c.clients[1], kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: productionPartitions, ReplicationFactor: 3})
	c.awaitInSync("t")
	idle := c.anonymousMemory()
	l := &productionLoad{clientSite: newClientSite(c)}
	l.startClients()
	l.run(*productionWarmUp)
	for _, roundTrip := range roundTrips {
		c.link.SetRoundTrip(roundTrip)
		before := c.processorTime(1, 2, 3)
		produced, consumed := l.run(*productionTime)
		title := fmt.Sprintf("%d ms between brokers: ", roundTrip.Milliseconds())
		c.report(title+"CPU time of all brokers", "µs per record", float64((c.processorTime(1, 2, 3)-before).Microseconds())/float64(len(produced)))
		c.reportTime(title+"produce latency, p50", quantile(produced, 0.5))
		c.reportTime(title+"produce latency, p99", quantile(produced, 0.99))
		c.reportTime(title+"end-to-end latency, p50", quantile(consumed, 0.5))
		c.reportTime(title+"end-to-end latency, p99", quantile(consumed, 0.99))
	}
	c.reportMemory("resident memory of all brokers", c.resident(1)+c.resident(2)+c.resident(3))
	l.close()
	if !c.kafka { // its heap has a fixed size
		time.Sleep(time.Minute)
		c.reportMemory("anonymous memory of a broker before the load", idle)
		c.reportMemory("the same a minute after the load", c.anonymousMemory())
	}
}

// startClients returns when each group reads every partition. A new group skips the records that precede its start.
func (l *productionLoad) startClients() {
	o := observer{l.produced.observe, l.consumed.observe}
	l.producers = []client{l.start("java", o), l.start("librdkafka", o)}
	for i, name := range [productionGroups]string{"java", "java", "librdkafka"} {
		consumer := l.producers[0]
		if name != "java" {
			consumer = l.start(name, o) // Python's threads would delay each other
		}
		consumer.consume(fmt.Sprint("g", i), "t")
	}
	l.await("the groups to read every partition", func() bool {
		l.producers[0].produce(order{"t", productionPartitions, *productionRate / 2, productionPartitions, []string{"none"}})
		l.await("the first records", func() bool { return l.produced.count() == productionPartitions })
		time.Sleep(3 * time.Second)
		l.produced.take()
		return len(l.consumed.take()) == productionGroups*productionPartitions
	})
}

// run produces for a time, and returns when every group has received every record.
func (l *productionLoad) run(d time.Duration) (produced, consumed []time.Duration) {
	rate := *productionRate / len(l.producers)
	each := int(d.Seconds() * float64(rate))
	for _, p := range l.producers {
		p.produce(order{"t", productionPartitions, rate, each, strings.Split(*productionCodecs, ",")})
	}
	time.Sleep(d)
	total := each * len(l.producers)
	l.await("all records", func() bool { return l.produced.count() >= total && l.consumed.count() >= productionGroups*total })
	return l.produced.take(), l.consumed.take()
}

// anonymousMemory returns the largest anonymous memory of a node.
func (c *cluster) anonymousMemory() (bytes int64) {
	for node := int32(1); node <= c.size; node++ {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.processes[node].Process.Pid))
		c.must(err)
		kib, err := numberAfter(status, "RssAnon:")
		c.must(err)
		bytes = max(bytes, int64(kib)<<10)
	}
	return bytes
}
