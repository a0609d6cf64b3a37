//go:build linux

package main

import (
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// ofOneNode lists the measurements that run on a single node.
var ofOneNode = map[string]func(*cluster){
	"node":   singleNode,
	"shapes": measureShapes, "groups": manyGroups, "rebalance": rebalance, "offsets": manyOffsets, "transactions": transactions,
	"tls": bytesOfTLS, "guarded": guardedProduce, "logins": logins, "crowd": crowd, "hostile": hostile,
	"changes": smallChanges, "basics": basics, "compressed": compressed,
	"share": shareThroughput, "sharelatency": shareLatency, "shareidle": shareIdle,
	"tierfolder": tierFolder, "tiers3": tierS3, "tierlatency": tierLatency,
	"uploadfolder": tierUpload("a folder"), "uploads3": tierUpload("S3"),
	"disk": diskLoads, "small": small, "steadyone": steadyOne,
}

// singleNode measures startup, memory, and the cost of producing and fetching. Lower is better for each of its figures.
func singleNode(c *cluster) {
	c.stop() // the first startup of Apache Kafka includes formatting its directory
	began := time.Now()
	c.run()
	c.reportTime("startup until the first Metadata response", time.Since(began))
	time.Sleep(3 * time.Second)
	c.reportMemory("resident memory when idle", c.resident(1))
	smallRequests(c)
	largeBatches(c)
	c.reportMemory("resident memory after the load", c.resident(1))
	restartAfterCrash(c)
}

// loadRounds is how often a load is repeated. The first half warms up the JVM's compiler, and the median of the rest is
// reported.
const loadRounds = 10

func warmMedian(values []float64) float64 { return quantile(values[len(values)/2:], 0.5) }

// cpuPer returns the node's CPU time for f in nanoseconds, divided by units.
func (c *cluster) cpuPer(units int64, f func()) float64 {
	before := c.processorTime(1)
	f()
	return float64(c.processorTime(1)-before) / float64(units)
}

// smallRequests produces single records of 100 bytes, first on 16 connections and then on one.
func smallRequests(c *cluster) {
	const connections, each, samples = 16, 2000, 20_000
	c.create("small", connections, 1)
	c.produceBatches("small", connections-1, 100, 1) // waits for the leader
	var costs []float64
	for range loadRounds {
		costs = append(costs, c.cpuPer(connections*each, func() {
			together(connections, func(i int, _ *peer.Client) { c.produceBatches("small", int32(i), 100, each) })
		}))
	}
	c.report("CPU time per Produce of 100 bytes", "µs", warmMedian(costs)/1000)
	var latencies []time.Duration
	for batch := batchOf(100); len(latencies) < samples; {
		began := time.Now()
		if len(c.produce(c.clients[1], "small", []int32{0}, batch, -1)) == 0 {
			latencies = append(latencies, time.Since(began))
		}
	}
	c.report("produce latency, p50", "µs", float64(quantile(latencies, 0.5))/1000)
	c.report("produce latency, p99", "µs", float64(quantile(latencies, 0.99))/1000)
}

// largeBatches produces a gigabyte in batches of 100 KB, and fetches it.
func largeBatches(c *cluster) {
	const size, count = 100_000, 10_000
	var produced, fetched []float64
	for round := range loadRounds {
		name := fmt.Sprint("large", round)
		c.create(name, 1, 1)
		produced = append(produced, c.cpuPer(size*count, func() { c.produceBatches(name, 0, size, count) }))
		fetched = append(fetched, c.cpuPer(size*count, func() { c.drain(io.Discard, c.clients[1], name, count) }))
		c.call(1, &kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, TopicNames: []string{name}}, 4)
		time.Sleep(500 * time.Millisecond) // the files are deleted in the background
	}
	c.report("CPU time to produce batches of 100 KB", "ms/GB", warmMedian(produced)*1000)
	c.report("CPU time to fetch them", "ms/GB", warmMedian(fetched)*1000)
}

// restartAfterCrash kills a node with 1,000 partitions and measures the time until each accepts a record again.
func restartAfterCrash(c *cluster) {
	c.create("t", 1000, 1)
	partitions, batch := spread(1000), batchOf(100)
	c.awaitAccepted(1, partitions, batch, time.Now())
	c.must(c.processes[1].Process.Kill())
	c.processes[1].Wait()
	began := time.Now()
	c.run()
	c.reportTime("restart after kill -9 with 1,000 partitions", quantile(c.awaitAccepted(1, partitions, batch, began), 1))
}
