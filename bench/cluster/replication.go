//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// ofThreeNodes lists the measurements that run on a cluster of three nodes.
var ofThreeNodes = map[string]func(*cluster){
	"copy": copying, "wide": wide, "catchup": catchUp, "idle": idle, "topics": topics,
	"production": production, "distant": distant, "refresh": refresh,
	"durable":      durable,
	"steady":       steady,
	"coordinators": coordinatorFailover,
	"outage":       outage,
	"tierjoin":     tierJoin,
	"restart":      restart,
	"latency":      func(c *cluster) { latency(c, "three nodes", *sampled/1000) },
	"failover":     func(c *cluster) { stopLeader(c, "failover", syscall.SIGKILL) },
	"shutdown":     func(c *cluster) { stopLeader(c, "controlled shutdown", syscall.SIGTERM) },
}

// copying compares the CPU time of three nodes that store three replicas with that of one node that stores one.
func copying(c *cluster) {
	batches := *stored * 1e6 / 4 / *copied
	cost := func(round int, replicas ...int32) float64 {
		c.endTurn()
		name := fmt.Sprint("t", round, "-", len(replicas))
		c.create(name, 4, replicas...)
		for p := range int32(4) {
			c.produceBatches(name, p, 100, 1) // waits until every replica exists
		}
		before := c.processorTime(replicas...)
		together(4, func(p int, _ *peer.Client) { c.produceBatches(name, int32(p), *copied, batches) })
		spent := c.processorTime(replicas...) - before
		c.call(1, &kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, TopicNames: []string{name}}, 4)
		c.awaitDeleted(replicas...)
		return float64(spent) / float64(4*batches**copied)
	}
	c.touchMemory(*stored * 4)
	var one, three []float64
	for round := range *rounds {
		one, three = append(one, cost(round, 1)), append(three, cost(round, 1, 2, 3))
	}
	c.report("CPU time to store one replica", "ns/byte", afterWarmUp(one))
	c.report("CPU time of all nodes to store three replicas", "ns/byte", afterWarmUp(three))
}

// latency produces thousands of records sequentially, alternating between acks=1 and acks=all. The first half is a
// warm-up.
func latency(c *cluster, setting string, thousands int) {
	c.create("t", 1, 1, 2, 3)
	times, batch := map[int16][]time.Duration{}, batchOf(100)
	for i := range thousands * 1000 {
		if i%2000 == 0 {
			c.endTurn()
		}
		acks, began := int16(1-i/1000%2*2), time.Now()
		if len(c.produce(c.clients[1], "t", []int32{0}, batch, acks)) == 0 && i >= thousands*500 {
			times[acks] = append(times[acks], time.Since(began))
		}
	}
	for _, q := range []float64{0.5, 0.99} {
		one, all := quantile(times[1], q), quantile(times[-1], q)
		c.reportTime(fmt.Sprintf("%s: produce latency, acks=1, p%.0f", setting, 100*q), one)
		c.reportTime(fmt.Sprintf("%s: produce latency, acks=all, p%.0f", setting, 100*q), all)
	}
	c.report(setting+": acks=all against acks=1, p50", ratio, float64(quantile(times[-1], 0.5))/float64(quantile(times[1], 0.5)))
}

// wide measures requests that contain one record for each of 1,000 partitions.
func wide(c *cluster) {
	c.create("t", 1000, 1, 2, 3)
	partitions, batch := spread(1000), batchOf(100)
	c.awaitAccepted(1, partitions, batch, time.Now())
	var times []time.Duration
	spent := c.processorTime(1, 2, 3)
	for range 150 {
		times = append(times, quantile(c.awaitAccepted(1, partitions, batch, time.Now()), 1))
	}
	spent = c.processorTime(1, 2, 3) - spent
	c.reportTime("a record for each of 1,000 partitions, p50", quantile(times, 0.5))
	c.reportTime("a record for each of 1,000 partitions, CPU time of all nodes", spent/150)
}

// spread returns count partitions, evenly spread over 1,000.
func spread(count int) (partitions []int32) {
	for p := range count {
		partitions = append(partitions, int32(p*1000/count))
	}
	return partitions
}

// catchUp alternates between a consumer that copies a partition to a file and a new follower that copies it. The
// follower's time runs from the reassignment until it is in the ISR.
func catchUp(c *cluster) {
	c.create("t", 1, 1)
	c.produceBatches("t", 0, 250_000, *fill*4)
	syscall.Sync()
	c.touchMemory(*fill * 4 / 3)
	speed := func(read func()) float64 {
		began := time.Now()
		read()
		return float64(*fill) / time.Since(began).Seconds()
	}
	var consumer, follower, relative, cost []float64
	for round := range *rounds {
		c.endTurn()
		f, err := os.Create(filepath.Join(c.dir, "copy"))
		c.must(err)
		consumer = append(consumer, speed(func() { c.drain(f, c.clients[1], "t", int64(*fill*4)) }))
		c.must(errors.Join(f.Close(), os.Remove(f.Name())))
		before := c.processorTime(1, 2)
		follower = append(follower, speed(func() { c.reassign(1, 2) }))
		cost = append(cost, float64(c.processorTime(1, 2)-before)/float64(*fill)/1e6)
		relative = append(relative, follower[round]/consumer[round])
		c.reassign(1)
		c.awaitDeleted(2)
	}
	c.report("catch-up of a consumer that writes a file", "MB/s", afterWarmUp(consumer))
	c.report("catch-up of a follower", "MB/s", afterWarmUp(follower))
	c.report("the follower against the consumer", ratio, afterWarmUp(relative))
	c.report("CPU time of the leader and the follower", "ns/byte", afterWarmUp(cost))
}

// reassign moves partition 0 of topic t, and waits until its ISR has as many members as replicas.
func (c *cluster) reassign(replicas ...int32) {
	c.call(1, &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 10_000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
	}}}, 0)
	for len(c.metadata(1, "t").Topics[0].Partitions[0].ISR) != len(replicas) {
		time.Sleep(10 * time.Millisecond)
	}
}

// stopLeader stops the leader of 1,000 partitions, which is not the controller, and measures the time until each
// partition acknowledges a record with acks=all. The quantiles leave out the detection of the failure: they start when the
// controller's broker reports the leader as fenced, or when the leader first rejects a request.
func stopLeader(c *cluster, event string, signal syscall.Signal) {
	controller := c.controller()
	victim, successor := controller%3+1, (controller+1)%3+1
	c.create("t", 1000, victim, successor, controller)
	waiting, batch := spread(*busy), batchOf(100)
	c.awaitAccepted(victim, waiting, batch, time.Now())
	time.Sleep(3 * time.Second)
	usual := quantile(c.awaitAccepted(victim, waiting, batch, time.Now()), 1)
	c.must(c.processes[victim].Process.Signal(signal))
	signaled := time.Now()
	since := signaled
	for signal == syscall.SIGKILL && len(c.metadata(controller).Brokers) == 3 || len(c.produce(c.clients[victim], "t", waiting[:1], batch, -1)) == 0 {
		time.Sleep(time.Millisecond)
		since = time.Now()
	}
	times := c.awaitAccepted(successor, waiting, batch, since)
	c.reportTime(fmt.Sprintf("%s of %d busy partitions, p50", event, *busy), quantile(times, 0.5))
	c.reportTime(fmt.Sprintf("%s of %d busy partitions, p99", event, *busy), quantile(times, 0.99))
	c.reportTime(fmt.Sprintf("%s of %d busy partitions, from the signal until the last", event, *busy), since.Sub(signaled)+quantile(times, 1))
	c.reportTime("a record for each of them before the "+event, usual)
}

func idle(c *cluster) {
	const partitions, watched = 10_000, 20 * time.Second
	before := c.resident(1)
	for i := range int32(partitions / 100) {
		c.create(fmt.Sprint("t", i), 100, i%3+1, (i+1)%3+1, (i+2)%3+1)
	}
	time.Sleep(watched)
	spent := c.processorTime(1, 2, 3)
	time.Sleep(watched)
	spent = c.processorTime(1, 2, 3) - spent
	c.report("10,000 idle partitions: CPU use per broker", "% of a core", 100*spent.Seconds()/3/watched.Seconds())
	c.report("10,000 idle partitions: resident memory per replica", "KiB", float64(c.resident(1)-before)/partitions/1024)
	latency(c, "10,000 idle partitions", 4)
}

func topics(c *cluster) {
	const count = 1600
	for _, connections := range []int{1, 16} {
		began := time.Now()
		var creators sync.WaitGroup
		for i := range connections {
			creators.Go(func() {
				client := connect(int32(i%3 + 1))
				defer client.Close()
				for n := range count / connections {
					c.createBy(client, kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("t", connections, "-", i, "-", n), NumPartitions: 1, ReplicationFactor: 3})
				}
			})
		}
		creators.Wait()
		c.report(fmt.Sprintf("topic creation on %d connections", connections), "per second", count/time.Since(began).Seconds())
	}
}
