//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

var scale = flag.Int("partitions", 10_000, "partitions of -what restart, and topics of -what changes; a multiple of 100")

// topicSize is the number of partitions in each topic of -what restart.
const topicSize = 100

// restart stops and restarts one of three nodes, each of which has a replica of every partition. It does so once cleanly
// and once with kill -9. Every partition has a record. The node is not the active controller.
func restart(c *cluster) {
	victim := c.controller()%3 + 1
	observer := victim%3 + 1
	idle := c.resident(victim)
	names := make([]string, *scale/topicSize)
	c.reportPhase("creation and a record for each", victim, func() {
		for i := range int32(len(names)) {
			names[i] = fmt.Sprint("t", i)
			c.create(names[i], topicSize, i%3+1, (i+1)%3+1, (i+2)%3+1)
		}
		for i, name := range names {
			c.fillTopic(int32(i%3+1), name)
		}
	})
	reportMemory := func(when string) {
		c.report(fmt.Sprintf("%d partitions: resident memory per replica %s", *scale, when), "KiB", float64(c.resident(victim)-idle)/float64(*scale)/1024)
	}
	reportMemory("after their creation")
	rejoin := func() {
		c.startAgain(victim)
		c.awaitPartitions(observer, names, func(p *kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 3 })
	}
	stop := func() {
		c.must(c.processes[victim].Process.Signal(syscall.SIGTERM))
		c.processes[victim].Wait()
	}
	c.reportPhase("clean stop after writes to all", victim, stop)
	c.report(fmt.Sprintf("%d partitions: exit status of that stop", *scale), "", float64(c.processes[victim].ProcessState.ExitCode()))
	c.reportPhase("restart until in sync", victim, rejoin)
	reportMemory("after a restart")
	c.reportPhase("clean stop without writes", victim, stop)
	rejoin()
	c.electPreferred(observer, names)
	c.reportPhase("kill -9 until all have another leader", victim, func() {
		c.must(c.processes[victim].Process.Kill())
		c.processes[victim].Wait()
		c.awaitPartitions(observer, names, func(p *kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader > 0 && !slices.Contains(p.ISR, victim)
		})
	})
	c.reportPhase("restart after kill -9 until in sync", victim, rejoin)
}

// reportPhase reports the duration of do, and the CPU time that it costs one node and the two others. do may stop or
// start that node.
func (c *cluster) reportPhase(phase string, node int32, do func()) {
	others := []int32{node%3 + 1, (node+1)%3 + 1}
	process, began, before, othersBefore := c.processes[node], time.Now(), c.lifetimeCPU(node), c.processorTime(others...)
	do()
	took := time.Since(began)
	if c.processes[node] != process {
		before = 0
	}
	phase = fmt.Sprintf("%d partitions: %s", *scale, phase)
	c.reportTime(phase, took)
	c.reportTime(phase+", CPU time of the node", c.lifetimeCPU(node)-before)
	c.reportTime(phase+", CPU time of the two others", c.processorTime(others...)-othersBefore)
}

// lifetimeCPU returns the CPU time of a node's latest process, which may have exited.
func (c *cluster) lifetimeCPU(node int32) time.Duration {
	if state := c.processes[node].ProcessState; state != nil {
		return state.UserTime() + state.SystemTime()
	}
	return c.processorTime(node)
}

// startAgain starts the process of a node that has exited, and does not wait for it.
func (c *cluster) startAgain(node int32) {
	cmd := exec.Command(c.command[0], slices.Concat(c.command[1:], []string{filepath.Join(c.dir, fmt.Sprint(node, ".properties"))})...)
	cmd.Stderr = c.processes[node].Stderr
	c.must(cmd.Start())
	c.clients[node].Close()
	c.processes[node], c.clients[node] = cmd, connect(node)
}

func allPartitions() []int32 {
	partitions := make([]int32, topicSize)
	for p := range partitions {
		partitions[p] = int32(p)
	}
	return partitions
}

// fillTopic writes one record to each partition of a topic, with acks=all.
func (c *cluster) fillTopic(leader int32, name string) {
	waiting, batch := allPartitions(), batchOf(100)
	c.await("a record in each partition of "+name, func() bool {
		waiting = c.produce(c.clients[leader], name, waiting, batch, -1)
		return len(waiting) == 0
	})
}

// await polls done until it returns true, and ends the run if that takes ten minutes.
func (c *cluster) await(condition string, done func() bool) {
	for began := time.Now(); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > 10*time.Minute {
			c.must(fmt.Errorf("timed out waiting for %s", condition))
		}
	}
}

// awaitPartitions waits until a node has reported each partition of the topics as done. It requests few topics at a
// time, so that polling costs the node little.
func (c *cluster) awaitPartitions(node int32, names []string, done func(*kmsg.MetadataResponseTopicPartition) bool) {
	for some := range slices.Chunk(names, 5) {
		c.await("the leaders and ISRs of "+some[0], func() bool {
			return !slices.ContainsFunc(c.metadata(node, some...).Topics, func(t kmsg.MetadataResponseTopic) bool {
				return t.ErrorCode != 0 || slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return !done(&p) })
			})
		})
	}
}

// electPreferred returns the leadership of all partitions to their preferred replicas.
func (c *cluster) electPreferred(node int32, names []string) {
	for some := range slices.Chunk(names, 10) {
		req := &kmsg.ElectLeadersRequest{TimeoutMillis: 60_000}
		for _, name := range some {
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: name, Partitions: allPartitions()})
		}
		c.call(node, req, 2)
	}
	c.awaitPartitions(node, names, func(p *kmsg.MetadataResponseTopicPartition) bool { return p.Leader == p.Replicas[0] && len(p.ISR) == 3 })
}

// smallChanges measures changes to one topic on a node that has many topics, and then also ten times as many groups.
func smallChanges(c *cluster) {
	c.prepare(1)
	for first := 0; first < *scale; first += 100 {
		req := &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000}
		for i := range 100 {
			req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("topic-", first+i), NumPartitions: 1, ReplicationFactor: 1})
		}
		for _, t := range c.call(1, req, 4).(*kmsg.CreateTopicsResponse).Topics {
			c.must(kerr.ErrorForCode(t.ErrorCode))
		}
	}
	c.fillPartition(fmt.Sprint("topic-", *scale-1))
	time.Sleep(5 * time.Second) // for the first checkpoints
	c.changeTopics(fmt.Sprintf("among %d topics", *scale))
	c.reportTime(fmt.Sprintf("CPU time for 200 clients that request the metadata of %d topics", *scale), time.Duration(c.cpuPer(5, func() {
		for range 5 {
			together(200, func(int, *peer.Client) { c.discardMetadata() })
		}
	})))
	together(10, func(i int, client *peer.Client) {
		for j := range *scale {
			c.commit(client, fmt.Sprint("group-", i, "-", j), 1)
		}
	})
	c.changeTopics(fmt.Sprintf("with %d groups too", 10**scale))
}

// fillPartition waits until partition 0 of a topic accepts a record.
func (c *cluster) fillPartition(name string) {
	c.await("a record in "+name, func() bool { return len(c.produce(c.clients[1], name, []int32{0}, batchOf(100), -1)) == 0 })
}

// changeTopics reports the CPU time of each step in the life of a topic, including the work that follows the response.
func (c *cluster) changeTopics(setting string) {
	const count = 50
	step := func(change string, do func(name string) (errorCode int16)) {
		cost := c.cpuPer(count, func() {
			for i := range count {
				c.must(kerr.ErrorForCode(do(fmt.Sprint("changed-", i))))
				time.Sleep(20 * time.Millisecond) // so that changes do not share background work
			}
			for i := range 200 { // waits for the group coordinators
				c.commit(c.clients[1], fmt.Sprint("g", i), 1)
			}
		})
		c.reportTime(fmt.Sprintf("%s: CPU time to %s", setting, change), time.Duration(cost))
	}
	step("create a topic", func(name string) int16 {
		c.create(name, 1, 1)
		return 0
	})
	step("add a partition", func(name string) int16 {
		req := &kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 2}}}
		return c.call(1, req, 2).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode
	})
	step("change a topic's config", func(name string) int16 {
		req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("3600000")}},
		}}}
		return c.call(1, req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
	})
	time.Sleep(5 * time.Second) // until the high watermark checkpoint lists the topics
	step("delete a topic", func(name string) int16 {
		return c.call(1, &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, TopicNames: []string{name}}, 4).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
	})
}

// discardMetadata requests the metadata of all topics on a new connection. It does not decode the response, because
// that would take the CPU from the broker.
func (c *cluster) discardMetadata() {
	conn, err := new(net.Dialer).DialContext(context.Background(), "tcp", address(1))
	c.must(err)
	defer conn.Close()
	_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.MetadataRequest{Version: 12}, 1))
	c.must(err)
	var size uint32
	c.must(binary.Read(conn, binary.BigEndian, &size))
	_, err = io.CopyN(io.Discard, conn, int64(size))
	c.must(err)
}
