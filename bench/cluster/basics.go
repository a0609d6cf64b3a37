//go:build linux

package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// basics measures the most common small requests in short rounds, and then the idle node. It is for comparing two builds,
// for example to show that a feature costs nothing while it is not used.
func basics(c *cluster) {
	const connections, each, idleTime = 16, 1000, 5 * time.Second
	c.prepare(connections)
	batch, members := batchOf(100), make([]*member, connections)
	for i := range members {
		members[i] = newMember(fmt.Sprint("consumers", i), 0)
	}
	loads := []struct {
		name  string
		send  func(i, n int, client *peer.Client)
		costs []float64
	}{
		{name: "Produce", send: func(i, _ int, client *peer.Client) {
			if len(c.produce(client, "t", []int32{int32(i)}, batch, -1)) > 0 {
				c.must(fmt.Errorf("partition %d has rejected a record", i))
			}
		}},
		{name: "Fetch", send: func(i, n int, client *peer.Client) { c.fetchOne(client, int32(i), int64(n)) }},
		{name: "OffsetCommit", send: func(i, _ int, client *peer.Client) { c.commit(client, fmt.Sprint("g", i), 1) }},
		{name: "ConsumerGroupHeartbeat", send: func(i, _ int, client *peer.Client) { members[i].beat(c, client) }},
	}
	c.awaitAccepted(1, []int32{connections - 1}, batch, time.Now())
	for range *rounds {
		for j, load := range loads {
			c.endTurn()
			loads[j].costs = append(load.costs, c.cpuPer(connections*each, func() {
				together(connections, func(i int, client *peer.Client) {
					for n := range each {
						load.send(i, n, client)
					}
				})
			}))
		}
	}
	for _, load := range loads {
		c.report("CPU time per "+load.name, "µs", afterWarmUp(load.costs)/1000)
	}
	c.endTurn()
	c.report("CPU use when idle", "% of a core", 100*c.cpuPer(int64(idleTime), func() { time.Sleep(idleTime) }))
	c.reportMemory("resident memory", c.resident(1))
}

// fetchOne fetches the batch at an offset of topic t.
func (c *cluster) fetchOne(client *peer.Client, partition int32, offset int64) {
	req, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, offset, 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	resp := retry(c, client, req, 12, func(r *kmsg.FetchResponse) int16 { return r.ErrorCode })
	c.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}
