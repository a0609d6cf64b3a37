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
	productionRate       = flag.Int("production.rate", 200, "records per second of -what production, half from each library")
	productionCodecs     = flag.String("production.codecs", "none,gzip,snappy,lz4,zstd", "the codecs of -what production; each library runs one producer for each")
	productionWarmUp     = flag.Duration("production.warmup", time.Minute, "how long -what production runs before it measures")
	productionTime       = flag.Duration("production.time", 20*time.Second, "how long -what production measures at each round-trip time and rate")
	productionRoundTrips = flag.String("production.roundtrips", "0,2ms,30ms", "the round-trip times between the brokers of -what production")
	productionSearch     = flag.Bool("production.search", true, "let -what production double its rate until a server does not sustain it")
	productionIdle       = flag.Duration("production.idle", time.Minute, "how long after the load -what production measures the memory again; 0 skips that")
)

const productionPartitions = 500

// zoneRoundTrip is the delay between the zones of a region.
const zoneRoundTrip = 2 * time.Millisecond

func parseRoundTrips() (roundTrips []time.Duration, _ error) {
	for text := range strings.SplitSeq(*productionRoundTrips, ",") {
		d, err := time.ParseDuration(text)
		if err != nil || d < 0 {
			return nil, fmt.Errorf("-production.roundtrips: %q is not a round-trip time such as 0 or 2ms", text)
		}
		roundTrips = append(roundTrips, d)
	}
	return roundTrips, nil
}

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
	roundTrips, err := parseRoundTrips()
	c.must(err)
	c.awaitBrokers()
	c.createBy(c.clients[1], kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: productionPartitions, ReplicationFactor: 3})
	c.awaitInSync("t")
	idle := c.anonymousMemory()
	l := &productionLoad{clientSite: newClientSite(c)}
	l.startClients()
	l.runFully(0, *productionWarmUp)
	for _, roundTrip := range roundTrips {
		l.runFully(roundTrip, *productionTime).report(c, "")
	}
	c.reportMemory(fmt.Sprintf("%d records/s: resident memory of all brokers", *productionRate), c.resident(1)+c.resident(2)+c.resident(3))
	var sustained []productionRun
	if *productionSearch {
		sustained = searchRate(*productionRate, l.try)
	}
	l.close()
	if !c.kafka && *productionIdle > 0 { // Kafka's heap has a fixed size
		time.Sleep(*productionIdle)
		c.reportMemory("anonymous memory of a broker before the load", idle)
		c.reportMemory(fmt.Sprintf("the same %g s after %d records/s", productionIdle.Seconds(), *productionRate<<len(sustained)), c.anonymousMemory())
	}
	if *productionSearch {
		reportCommonRate(c, sustained)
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
		l.producers[0].produce(order{"t", productionPartitions, productionPartitions / 2, productionPartitions, []string{"none"}})
		l.await("the first records", func() bool { return l.produced.count() == productionPartitions })
		time.Sleep(3 * time.Second)
		l.produced.take()
		return len(l.consumed.take()) == productionGroups*productionPartitions
	})
}

// A productionRun is the result of the load at one rate and round-trip time.
type productionRun struct {
	rate               int
	roundTrip          time.Duration
	complete           bool          // every record was acknowledged, and received by every group
	cpu                time.Duration // of all brokers
	produced, consumed []time.Duration
}

// run produces for the time d, and then waits at most for the timeout until every group has received every record.
func (l *productionLoad) run(rate int, roundTrip, d, timeout time.Duration) productionRun {
	l.link.SetRoundTrip(roundTrip)
	before, share := l.processorTime(1, 2, 3), rate/len(l.producers)
	each := int(d.Seconds() * float64(share))
	for _, p := range l.producers {
		p.produce(order{"t", productionPartitions, share, each, strings.Split(*productionCodecs, ",")})
	}
	time.Sleep(d)
	r, total := productionRun{rate: rate, roundTrip: roundTrip}, each*len(l.producers)
	for ended := time.Now(); !r.complete && time.Since(ended) < timeout; {
		time.Sleep(20 * time.Millisecond)
		r.complete = l.produced.count() >= total && l.consumed.count() >= productionGroups*total
	}
	r.cpu, r.produced, r.consumed = l.processorTime(1, 2, 3)-before, l.produced.take(), l.consumed.take()
	return r
}

// runFully runs the load at -production.rate, and ends the program if records are missing.
func (l *productionLoad) runFully(roundTrip, d time.Duration) productionRun {
	r := l.run(*productionRate, roundTrip, d, 10*time.Minute)
	if !r.complete {
		l.must(fmt.Errorf("timed out after %d acknowledgements and %d deliveries", len(r.produced), len(r.consumed)))
	}
	return r
}

func (r productionRun) report(c *cluster, prefix string) {
	title := fmt.Sprintf("%s%d records/s, %g ms between brokers: ", prefix, r.rate, float64(r.roundTrip.Microseconds())/1000)
	c.report(title+"CPU time of all brokers", "µs per record", float64(r.cpu.Microseconds())/float64(len(r.produced)))
	c.reportTime(title+"produce latency, p50", quantile(r.produced, 0.5))
	c.reportTime(title+"produce latency, p99", quantile(r.produced, 0.99))
	c.reportTime(title+"end-to-end latency, p50", quantile(r.consumed, 0.5))
	c.reportTime(title+"end-to-end latency, p99", quantile(r.consumed, 0.99))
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
