//go:build linux

package main

import (
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// refresh freezes a node while 2,000 consumers wait on another one. Each requests the metadata of a topic with 500 partitions
// when its fetch fails, as the libraries do.
func refresh(c *cluster) {
	const clients, partitions = 2000, 500
	c.awaitBrokers()
	victim := c.controller()%3 + 1
	survivor := victim%3 + 1
	c.createBy(c.clients[1], kmsg.CreateTopicsRequestTopic{Topic: "wide", NumPartitions: partitions, ReplicationFactor: 3})
	c.create("idle", 1, survivor)
	c.create("t", 1, survivor)
	c.awaitInSync("wide")
	var prompted, refreshed []time.Time
	var mu sync.Mutex
	var waiting sync.WaitGroup
	for range clients {
		conn := connect(survivor)
		defer conn.Close()
		c.callOn(conn, &kmsg.ApiVersionsRequest{ClientSoftwareName: "apache-kafka-java", ClientSoftwareVersion: "4.4.0"}, 3)
		waiting.Go(func() {
			at := c.refreshWhenPrompted(conn)
			mu.Lock()
			defer mu.Unlock()
			prompted, refreshed = append(prompted, at), append(refreshed, time.Now())
		})
	}
	time.Sleep(2 * time.Second)
	before := c.processorTime(survivor)
	c.must(c.processes[victim].Process.Signal(syscall.SIGSTOP))
	done := make(chan struct{})
	go func() {
		waiting.Wait()
		close(done)
	}()
	var slowest time.Duration
	for batch, running := batchOf(100), true; running; {
		began := time.Now()
		c.produce(c.clients[survivor], "t", []int32{0}, batch, 1)
		slowest = max(slowest, time.Since(began))
		select {
		case <-done:
			running = false
		case <-time.After(5 * time.Millisecond):
		}
	}
	c.reportTime("from the first error until 2,000 clients have new metadata", slices.MaxFunc(refreshed, time.Time.Compare).Sub(slices.MinFunc(prompted, time.Time.Compare)))
	c.reportTime("the broker's CPU time for that and the failover", c.processorTime(survivor)-before)
	c.reportTime("the slowest Produce of another client", slowest)
}

// refreshWhenPrompted waits in a fetch, and then requests metadata. It returns when the fetch has failed.
func (c *cluster) refreshWhenPrompted(conn *peer.Client) time.Time {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes = 60_000, 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "idle", Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	code := c.callOn(conn, req, 12).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode
	at := time.Now()
	brokers := c.callOn(conn, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("wide")}}}, 9).(*kmsg.MetadataResponse).Brokers
	if code == 0 || len(brokers) != 2 {
		c.must(fmt.Errorf("a fetch has ended with the error code %d, and the metadata then had %d brokers", code, len(brokers)))
	}
	return at
}
