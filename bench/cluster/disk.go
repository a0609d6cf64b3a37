//go:build linux

package main

import (
	"flag"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

var (
	diskMB     = flag.Int("disk.mb", 4000, "megabytes of the sustained load of -what disk; the steady load has a third of that")
	diskRounds = flag.Int("disk.rounds", 3, "rounds of -what disk")
)

const (
	diskBatchSize, diskProducers = 100_000, 4
	burstMB                      = 400
)

// diskLoads produces to one partition on a real disk: in a burst, steadily at a third of the disk's speed, and as fast as
// possible. The last two loads roll segments, and end with a shutdown, which syncs the rest. It reports medians.
func diskLoads(c *cluster) {
	c.requireDisk("disk")
	if *diskMB < burstMB || *diskRounds < 1 {
		c.must(fmt.Errorf("-disk.mb is %d and -disk.rounds is %d, but they must be at least %d and 1", *diskMB, *diskRounds, burstMB))
	}
	c.createBy(c.clients[1], kmsg.CreateTopicsRequestTopic{
		Topic: "synced", NumPartitions: 1, ReplicationFactor: 1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "flush.messages", Value: new("1")}},
	})
	values, report := map[string][]float64{}, c.report
	c.report = func(figure, unit string, value float64) {
		values[figure] = append(values[figure], value)
		if len(values[figure]) == *diskRounds {
			report(figure, unit, quantile(values[figure], 0.5))
		}
	}
	for range *diskRounds {
		speed := c.diskSpeed(*diskMB / 3)
		c.report("writing and syncing a plain file", "MB/s", speed)
		c.withBulkTopic(func() {
			c.touchMemory(burstMB)
			began := time.Now()
			cost := c.cpuPer(burstMB*1e6, func() { c.produceBulk(burstMB, 0) })
			c.report("burst: throughput", "MB/s", burstMB/time.Since(began).Seconds())
			c.report("burst: CPU time", "ms/GB", cost*1000)
		})
		c.withBulkTopic(func() { c.loadAndStop("steady", *diskMB/3, speed/3) })
		c.withBulkTopic(func() { c.loadAndStop("sustained", *diskMB, 0) })
	}
}

// requireDisk fails a measurement if the cluster's directory is in memory.
func (c *cluster) requireDisk(measurement string) {
	var disk unix.Statfs_t
	c.must(unix.Statfs(c.dir, &disk))
	if disk.Type == unix.TMPFS_MAGIC {
		c.must(fmt.Errorf("-what %s needs a disk, but -dir %s is in memory", measurement, *dir))
	}
}

// diskSpeed does what dd conv=fsync does, and returns megabytes per second.
func (c *cluster) diskSpeed(megabytes int) float64 {
	f, err := os.CreateTemp(c.dir, "plain")
	c.must(err)
	defer f.Close()
	c.must(os.Remove(f.Name()))
	began, block := time.Now(), make([]byte, 1e6)
	for range megabytes {
		_, err = f.Write(block)
		c.must(err)
	}
	c.must(f.Sync())
	return float64(megabytes) / time.Since(began).Seconds()
}

// withBulkTopic runs load as one turn, with a new topic for produceBulk.
func (c *cluster) withBulkTopic(load func()) {
	c.create("bulk", 1, 1)
	c.produceBatches("bulk", 0, 100, 1) // waits for the leader
	c.produceBatches("synced", 0, 100, 1)
	load()
	c.call(1, &kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, TopicNames: []string{"bulk"}}, 4)
	c.awaitDeleted(1)
	c.endTurn()
}

// produceBulk produces at a rate in megabytes per second, or without a limit if that is 0. It returns the longest latency.
func (c *cluster) produceBulk(megabytes int, rate float64) time.Duration {
	var longest [diskProducers]time.Duration
	began, batch := time.Now(), batchOf(diskBatchSize)
	together(diskProducers, func(i int, client *peer.Client) {
		for sent := 0.0; sent < float64(megabytes); sent += diskProducers * diskBatchSize / 1e6 {
			if rate > 0 {
				time.Sleep(time.Duration(sent/rate*float64(time.Second)) - time.Since(began))
			}
			longest[i] = max(longest[i], c.timeProduce(client, "bulk", batch))
		}
	})
	return quantile(longest[:], 1)
}

func (c *cluster) timeProduce(client *peer.Client, name string, batch []byte) time.Duration {
	began := time.Now()
	rejected := c.produce(client, name, []int32{0}, batch, -1)
	if len(rejected) > 0 {
		c.must(fmt.Errorf("topic %s has rejected a batch", name))
	}
	return time.Since(began)
}

// loadAndStop runs produceBulk while another partition syncs small records, as the metadata log does. It then restarts the node.
func (c *cluster) loadAndStop(name string, megabytes int, rate float64) {
	var probe sync.WaitGroup
	var done atomic.Bool
	var longestSync time.Duration
	probe.Go(func() {
		for ; !done.Load(); time.Sleep(20 * time.Millisecond) {
			longestSync = max(longestSync, c.timeProduce(c.clients[1], "synced", batchOf(100)))
		}
	})
	began := time.Now()
	c.reportTime(name+": longest produce", c.produceBulk(megabytes, rate))
	done.Store(true)
	probe.Wait()
	c.reportTime(name+": longest synced produce to another partition", longestSync)
	stopped := time.Now()
	c.stop()
	c.reportTime(name+": shutdown", time.Since(stopped))
	c.report(name+": throughput, including the shutdown", "MB/s", float64(megabytes)/time.Since(began).Seconds())
	c.run()
}
