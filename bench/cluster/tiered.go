//go:build linux

package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	tierMB     = flag.Int("tier.mb", 400, "megabytes of remote data that -what tierfolder, tiers3 and tierlatency read; at least 300, to exceed the cache")
	tierRounds = flag.Int("tier.rounds", 6, "rounds of the measurements of tiered storage, of which the first third is a warm-up")
	tierTime   = flag.Duration("tier.time", 1500*time.Millisecond, "the length of each phase of a round of -what tierlatency")
)

const (
	tierBatch   = 100_000
	tierSegment = 64 << 20
)

// tierProperties make segments move to the tier at once. The data exceeds the default cache, so every read is cold.
const tierProperties = `remote.log.storage.system.enable=true
remote.log.metadata.manager.listener.name=PLAINTEXT
remote.log.manager.task.interval.ms=200
log.retention.check.interval.ms=200
rlmm.config.remote.log.metadata.topic.num.partitions=1
rlmm.config.remote.log.metadata.topic.replication.factor=1
rlmm.config.remote.log.metadata.topic.min.isr=1
`

// folderTier returns the settings for a tier in the layout of Kafka's LocalTieredStorage.
func folderTier(c *cluster) string {
	return tierProperties + "remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage\n" +
		"rsm.config.dir=" + filepath.Join(c.dir, "remote") + "\n"
}

// tiers returns the additional settings of each measurement of tiered storage.
var tiers = map[string]func(*cluster) string{
	"tierfolder": folderTier, "tierjoin": folderTier, "uploadfolder": folderTier, "tiers3": s3Tier, "tierlatency": s3Tier, "uploads3": s3Tier,
	"small": smallProperties,
}

// createTiered creates a tiered topic on node 1.
func (c *cluster) createTiered(name string, segmentBytes int) {
	t := kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}},
	}
	for key, value := range map[string]any{"remote.storage.enable": true, "segment.bytes": segmentBytes} {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(fmt.Sprint(value))})
	}
	c.createBy(c.clients[1], t)
}

// fillTier creates topic t with that many batches, and waits until none of them is local.
func (c *cluster) fillTier(segmentBytes, batchBytes, batches int) {
	c.createTiered("t", segmentBytes)
	c.produceBatches("t", 0, batchBytes, batches)
	c.setTopicConfig("t", "local.retention.ms", "100") // set earlier, it would roll segments before they are full
	const earliestLocal = -4
	for began := time.Now(); c.listOffset(1, "t", earliestLocal) < int64(batches); time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			c.must(fmt.Errorf("the local log still starts at offset %d of %d", c.listOffset(1, "t", earliestLocal), batches))
		}
	}
}

func (c *cluster) setTopicConfig(name, key, value string) {
	resp := c.call(1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}, 1)
	c.must(kerr.ErrorForCode(resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode))
}

func (c *cluster) listOffset(node int32, name string, timestamp int64) int64 {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}}}}
	return c.call(node, req, 9).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
}

func tierBatches() int { return *tierMB * 1e6 / tierBatch }

// readCold consumes topic t once. It returns the throughput in MB/s, and the broker's CPU time in ms/GB.
func (c *cluster) readCold() (speed, cost float64) {
	began := time.Now()
	cost = c.cpuPer(int64(*tierMB)*1e6, func() { c.drain(io.Discard, c.clients[1], "t", int64(tierBatches())) })
	return float64(*tierMB) / time.Since(began).Seconds(), cost * 1000
}

// tierFolder measures one consumer of remote data in a folder.
func tierFolder(c *cluster) {
	c.fillTier(tierSegment, tierBatch, tierBatches())
	var speeds, costs []float64
	for range *tierRounds {
		c.endTurn()
		speed, cost := c.readCold()
		speeds, costs = append(speeds, speed), append(costs, cost)
	}
	c.report("one consumer of a folder tier", "MB/s", afterWarmUp(speeds))
	c.report("CPU time to fetch from a folder tier", "ms/GB", afterWarmUp(costs))
}

// tierS3 compares one consumer of remote data with parallel ranged GETs of the same objects.
func tierS3(c *cluster) {
	c.fillTier(tierSegment, tierBatch, tierBatches())
	var consumer, direct, relative, costs []float64
	for round := range *tierRounds {
		c.endTurn()
		speed, cost := c.readCold()
		consumer, costs, direct = append(consumer, speed), append(costs, cost), append(direct, c.downloadLogs())
		relative = append(relative, consumer[round]/direct[round])
	}
	c.report(fmt.Sprintf("one consumer of cold data, with %v per request", *s3Delay), "MB/s", afterWarmUp(consumer))
	c.report(fmt.Sprintf("%d parallel ranged GETs of 4 MiB", *s3Parallel), "MB/s", afterWarmUp(direct))
	c.report("the consumer against the GETs", ratio, afterWarmUp(relative))
	c.report("CPU time to fetch from S3", "ms/GB", afterWarmUp(costs))
}

// tierLatency measures small produce requests while another producer writes 20 MB/s. In turns, that producer's topic is
// local; it is local and a consumer reads 50 MB/s of local data; and it is tiered and the consumer reads cold data. The last
// phase is the floor for a store on the same machine: the broker uses only local data, and the benchmark sends the store the
// traffic of the tiered phase.
func tierLatency(c *cluster) {
	c.fillTier(tierSegment, tierBatch, tierBatches())
	c.createTiered("uploaded", 8<<20)
	c.createBy(c.clients[1], kmsg.CreateTopicsRequestTopic{
		Topic: "kept", NumPartitions: 1, ReplicationFactor: 1, Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "segment.bytes", Value: new(fmt.Sprint(8 << 20))}},
	})
	c.create("small", 1, 1)
	c.create("local", 1, 1)
	c.produceBatches("local", 0, tierBatch, 500)
	phases := []*latencyPhase{
		{name: "without tiering", written: "kept"},
		{name: "with local reads", written: "kept", read: "local", end: 500},
		{name: "with uploads and cold reads", written: "uploaded", read: "t", end: int64(tierBatches())},
		{name: "with local reads and a busy store", written: "kept", read: "local", end: 500, busyStore: true},
	}
	for round := range *tierRounds {
		c.endTurn()
		for _, p := range phases {
			latencies := p.run(c)
			if round >= *tierRounds/3 {
				p.latencies = append(p.latencies, latencies...)
			}
		}
	}
	const latestTiered = -5
	if c.listOffset(1, "uploaded", latestTiered) < 0 {
		c.must(fmt.Errorf("nothing was uploaded in %d rounds of %v", *tierRounds, *tierTime))
	}
	p99 := func(i int) float64 { return float64(quantile(phases[i].latencies, 0.99)) / 1000 }
	for i, p := range phases {
		c.report("produce p99 "+p.name, "µs", p99(i))
	}
	c.report("uploads and cold reads against no tiering", ratio, p99(2)/p99(0))
	c.report("uploads and cold reads against local reads", ratio, p99(2)/p99(1))
	c.report("uploads and cold reads against local reads and a busy store", ratio, p99(2)/p99(3))
}

// A latencyPhase is a background load, and the produce latencies that were measured under it.
type latencyPhase struct {
	name, written, read string
	offset, end         int64 // of the consumer, which starts over at the end
	busyStore           bool
	latencies           []time.Duration
}

func (p *latencyPhase) run(c *cluster) (latencies []time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), *tierTime)
	defer cancel()
	var load sync.WaitGroup
	every := func(interval time.Duration, f func()) {
		load.Go(func() {
			for tick := time.Tick(interval); ctx.Err() == nil; <-tick {
				f()
			}
		})
	}
	producer, consumer, small, large := connect(1), connect(1), batchOf(100), batchOf(tierBatch)
	defer producer.Close()
	defer consumer.Close()
	every(5*time.Millisecond, func() { c.produce(producer, p.written, []int32{0}, large, -1) })
	if p.read != "" {
		every(20*time.Millisecond, func() { p.offset = c.copyRange(io.Discard, consumer, p.read, p.offset, p.offset+1) % p.end })
	}
	if p.busyStore {
		object, part := make([]byte, 8<<20), make([]byte, 4<<20)
		c.putObject("busy", object)
		every(420*time.Millisecond, func() { c.putObject("busy", object) })
		every(84*time.Millisecond, func() { c.getObject("busy", part) })
	}
	every(500*time.Microsecond, func() {
		began := time.Now()
		if len(c.produce(c.clients[1], "small", []int32{0}, small, -1)) == 0 {
			latencies = append(latencies, time.Since(began))
		}
	})
	load.Wait()
	time.Sleep(300 * time.Millisecond) // the last upload must not run in the next phase
	return latencies
}
