//go:build linux

package main

import (
	"context"
	"flag"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/loadgen"
)

var (
	steadyRounds = flag.Int("steady.rounds", 5, "rounds of -what steady and steadyone; the figures are their medians")
	steadyTime   = flag.Duration("steady.time", 4*time.Second, "length of each round of -what steady and steadyone")
)

// A steadyLoad is one of gregor bench, with acks=all and one consumer.
type steadyLoad struct {
	partitions, producers int
	recordSize            int64
	megabytes             float64 // per second; 0 for the highest rate
	linger                time.Duration
}

var fullSpeed = steadyLoad{partitions: 16, producers: 1, recordSize: 1024, linger: time.Millisecond}

// steady sends small batches to many partitions, as the clients of most clusters do, and then as much as it can.
func steady(c *cluster) {
	c.awaitBrokers()
	c.measureSteady(steadyLoad{partitions: 64, producers: 4, recordSize: 500, megabytes: 5, linger: 5 * time.Millisecond})
	c.measureSteady(steadyLoad{partitions: 16, producers: 1, recordSize: 1024, megabytes: 20, linger: time.Millisecond})
	c.measureSteady(fullSpeed)
}

func steadyOne(c *cluster) { c.measureSteady(fullSpeed) }

func (c *cluster) measureSteady(l steadyLoad) {
	var cost, rate, p99, memory []float64
	for range *steadyRounds {
		c.endTurn()
		produced, cores, resident := c.runSteady(l)
		cost = append(cost, cores/produced.RecordsPerSecond*1e6)
		rate = append(rate, produced.BytesPerSecond/1e6)
		p99 = append(p99, produced.Latency.P99)
		memory = append(memory, float64(resident))
	}
	name := fmt.Sprintf("%d partitions, %v MB/s", l.partitions, l.megabytes)
	if l.megabytes == 0 {
		name = "highest rate"
		c.report(name, "MB/s", quantile(rate, 0.5))
		c.reportMemory(name+": resident memory", int64(quantile(memory, 0.5)))
	}
	c.report(name+": CPU time", "µs per record", quantile(cost, 0.5))
	c.report(name+": produce latency, p99", "ms", quantile(p99, 0.5))
}

// runSteady runs one round. It samples the nodes in the middle, which leaves out the creation and deletion of the topic.
func (c *cluster) runSteady(l steadyLoad) (produced loadgen.Flow, cores float64, resident int64) {
	var nodes []int32
	for node := range int32(c.size) {
		nodes = append(nodes, node+1)
	}
	o := loadgen.Defaults()
	o.Brokers = admin.Brokers{Addresses: []string{address(1)}}
	o.Partitions = l.partitions
	o.ReplicationFactor = len(nodes)
	o.Producers = l.producers
	o.RecordSize = l.recordSize
	o.Rate = l.megabytes * 1e6 / float64(l.recordSize)
	o.Linger = l.linger
	o.Duration = *steadyTime
	o.BytesMax = 0
	if l.megabytes == 0 {
		o.Payload = "random" // the client could not generate JSON fast enough
	}
	sampled := make(chan struct{})
	o.OnStart = func(loadgen.Setup) {
		time.AfterFunc(*steadyTime*3/10, func() {
			defer close(sampled)
			before, began := c.processorTime(nodes...), time.Now()
			time.Sleep(*steadyTime * 6 / 10)
			cores = float64(c.processorTime(nodes...)-before) / float64(time.Since(began))
			for _, node := range nodes {
				resident += c.resident(node)
			}
		})
	}
	result, err := loadgen.Run(context.Background(), o)
	c.must(err)
	if result.Check.Status != loadgen.Passed {
		c.must(fmt.Errorf("the load has failed its check: %+v", result.Check))
	}
	<-sampled
	c.awaitDeleted(nodes...)
	return result.Produced, cores, resident
}
