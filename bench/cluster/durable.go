//go:build linux

package main

import (
	"bufio"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var durableTime = flag.Duration("durable.time", 20*time.Second, "length of each load of -what durable; the first half is a warm-up")

// durable measures three replicas with flush.messages=1. Each of 64 connections sends single records of 100 bytes with
// acks=all, either one request at a time or with five in flight, which is the default of Kafka's producer.
func durable(c *cluster) {
	c.requireDisk("durable")
	for _, partitions := range []int32{1, 12, 64} {
		name := fmt.Sprint("t", partitions)
		c.createDurable(name, partitions)
		for _, inFlight := range []int{1, 5} {
			latencies := c.durableLoad(name, partitions, inFlight)
			setting := fmt.Sprintf("flush.messages=1, %d partitions, %d in flight", partitions, inFlight)
			c.report(setting, "records/s", float64(len(latencies))/(*durableTime/2).Seconds())
			if inFlight == 1 && len(latencies) > 0 {
				c.reportTime(setting+": latency, p50", quantile(latencies, 0.5))
			}
		}
	}
}

// durableLeader returns the node that leads a partition.
func durableLeader(partition int32) int32 { return partition%3 + 1 }

// createDurable creates a topic with flush.messages=1 and waits until each partition has accepted a record.
func (c *cluster) createDurable(name string, partitions int32) {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "flush.messages", Value: new("1")}}
	for p := range partitions {
		replicas := []int32{durableLeader(p), durableLeader(p + 1), durableLeader(p + 2)}
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
	}
	for len(c.metadata(1).Brokers) < 3 {
		time.Sleep(10 * time.Millisecond)
	}
	c.createBy(c.clients[1], t)
	for p := range partitions {
		for len(c.produce(c.clients[durableLeader(p)], name, []int32{p}, batchOf(100), -1)) > 0 {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// durableLoad spreads the connections over the partitions, and returns the latency of each request that was
// acknowledged in the second half of the run.
func (c *cluster) durableLoad(name string, partitions int32, inFlight int) (latencies []time.Duration) {
	const connections = 64
	var all sync.WaitGroup
	var results [connections][]time.Duration
	var errs [connections]error
	end := time.Now().Add(*durableTime)
	for i := range int32(connections) {
		all.Go(func() { results[i], errs[i] = pipeline(name, i%partitions, inFlight, end.Add(-*durableTime/2), end) })
	}
	all.Wait()
	for i := range connections {
		c.must(errs[i])
		latencies = append(latencies, results[i]...)
	}
	return latencies
}

// pipeline keeps inFlight Produce requests open on one connection until end, and returns the latencies of those that
// were acknowledged after from. It encodes the request only once, because it shares the processors with the brokers.
func pipeline(name string, partition int32, inFlight int, from, end time.Time) (latencies []time.Duration, err error) {
	conn, err := net.Dial("tcp", address(durableLeader(partition)))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	req := &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batchOf(100)}},
	}}}
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("durable")).AppendRequest(nil, req, 0)
	// A response has its size, the correlation ID, the topic count, the topic, the partition count, the partition, the
	// error code, three offsets and times, and the throttle time.
	codeAt := 4 + 4 + 4 + 2 + len(name) + 4 + 4
	response, in := make([]byte, codeAt+2+3*8+4), bufio.NewReader(conn)
	var sent []time.Time // of the open requests, oldest first
	var out []byte
	for now := time.Now(); now.Before(end) || len(sent) > 0; {
		if now.Before(end) && in.Buffered() == 0 {
			for out = out[:0]; len(sent) < inFlight; sent = append(sent, now) {
				out = append(out, frame...)
			}
			if _, err := conn.Write(out); err != nil {
				return nil, err
			}
		}
		if _, err := io.ReadFull(in, response); err != nil {
			return nil, err
		}
		if err := kerr.ErrorForCode(int16(binary.BigEndian.Uint16(response[codeAt:]))); err != nil {
			return nil, fmt.Errorf("%s-%d: %w", name, partition, err)
		}
		if now = time.Now(); now.After(from) && now.Before(end) {
			latencies = append(latencies, now.Sub(sent[0]))
		}
		sent = sent[:copy(sent, sent[1:])]
	}
	return latencies, nil
}
