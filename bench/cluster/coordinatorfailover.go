//go:build linux

package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

var coordinated = flag.Int("coordinated", 100_000, "groups, and also transactional IDs, of -what coordinators; at least 1000")

const (
	shards          = 50 // partitions of each internal topic
	offsetsPerGroup = 10
	fillConnections = 100
)

// coordinatorFailover kills the node that coordinates all groups and transactions, and is not the active controller. Each
// group has ten offsets, and every tenth group has a member. The measurement ends when each partition of the internal
// topics has served a heartbeat, a commit and an EndTxn. It fails if a member has lost its epoch.
func coordinatorFailover(c *cluster) {
	if *coordinated < 1000 {
		c.must(fmt.Errorf("-coordinated is %d, but must be at least 1000", *coordinated))
	}
	survivor := c.controller()
	victim := survivor%3 + 1
	other := victim%3 + 1
	c.create("t", offsetsPerGroup, survivor, other, victim)
	for _, name := range []string{topic.ConsumerOffsets, topic.TransactionState} {
		t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
		t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}}
		for p := range int32(shards) {
			replicas := [][]int32{{victim, survivor, other}, {victim, other, survivor}}[p%2]
			t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
		}
		c.createBy(c.clients[survivor], t)
	}
	probes := c.fillCoordinators(victim)

	var rejections atomic.Int64
	var all sync.WaitGroup
	served := make([]time.Time, len(probes))
	spent, killed := c.processorTime(survivor, other), time.Now()
	c.must(c.processes[victim].Process.Kill())
	for len(c.metadata(survivor).Brokers) == 3 {
		time.Sleep(time.Millisecond)
	}
	fenced := time.Now()
	for i, p := range probes {
		all.Go(func() {
			rejections.Add(c.serveProbe(survivor, p))
			served[i] = time.Now()
		})
	}
	all.Wait()
	prefix := fmt.Sprintf("coordinator of %d groups and transactional IDs: ", *coordinated)
	for _, key := range []kmsg.Key{kmsg.ConsumerGroupHeartbeat, kmsg.OffsetCommit, kmsg.EndTxn} {
		var times []time.Duration
		for i, p := range probes {
			if p.req.Key() == key.Int16() {
				times = append(times, served[i].Sub(fenced))
			}
		}
		c.reportTime(prefix+"fencing until the last partition serves "+key.Name(), slices.Max(times))
	}
	c.reportTime(prefix+"kill -9 until all are served", slices.MaxFunc(served, time.Time.Compare).Sub(killed))
	c.reportTime(prefix+"CPU time of the other nodes", c.processorTime(survivor, other)-spent)
	c.report(prefix+"rejected requests", "requests", float64(rejections.Load()))
}

// A coordinatorProbe is a request for the coordinator of a group or a transactional ID.
type coordinatorProbe struct {
	find    kmsg.FindCoordinatorRequest
	req     kmsg.Request
	version int16
}

// fillCoordinators creates the groups and transactional IDs at a node, and returns three probes for each partition.
func (c *cluster) fillCoordinators(node int32) (probes []coordinatorProbe) {
	each := func(step int, f func(name string, client *peer.Client)) {
		var all sync.WaitGroup
		for first := range fillConnections {
			all.Go(func() {
				client := connect(node)
				defer client.Close()
				for i := first * step; i < *coordinated; i += fillConnections * step {
					f(fmt.Sprint("application-", i), client)
				}
			})
		}
		all.Wait()
	}
	each(1, func(name string, client *peer.Client) {
		c.commit(client, name, offsetsPerGroup)
		c.initProducer(client, name)
	})
	var mu sync.Mutex
	members := map[int32]*member{} // the last one to join in each partition, whose session has the most time left
	each(10, func(name string, client *peer.Client) {
		m := newMember(name, 0)
		m.beat(c, client)
		mu.Lock()
		defer mu.Unlock()
		members[topic.PartitionFor(name, shards)] = m
	})
	for _, m := range members {
		name, client := m.next.Group, c.clients[node]
		x := c.initProducer(client, name)
		retry(c, client, &kmsg.AddPartitionsToTxnRequest{
			TransactionalID: name, ProducerID: x.ProducerID, ProducerEpoch: x.ProducerEpoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}},
		}, 3, func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		commit := &kmsg.OffsetCommitRequest{Group: name, MemberID: m.next.MemberID, Generation: m.next.MemberEpoch, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 2}}},
		}}
		end := &kmsg.EndTxnRequest{TransactionalID: name, ProducerID: x.ProducerID, ProducerEpoch: x.ProducerEpoch, Commit: true}
		ofGroup, ofTransaction := kmsg.FindCoordinatorRequest{CoordinatorKey: name}, kmsg.FindCoordinatorRequest{CoordinatorKey: name, CoordinatorType: 1}
		probes = append(probes, coordinatorProbe{ofGroup, &m.next, 1}, coordinatorProbe{ofGroup, commit, 9}, coordinatorProbe{ofTransaction, end, 3})
	}
	return probes
}

func (c *cluster) initProducer(client *peer.Client, id string) *kmsg.InitProducerIDResponse {
	req := &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}
	return retry(c, client, req, 4, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
}

// serveProbe finds the coordinator through a node and sends the request until it succeeds. It returns the number of
// attempts that have failed.
func (c *cluster) serveProbe(via int32, p coordinatorProbe) (failed int64) {
	finder := connect(via)
	defer finder.Close()
	for ; ; failed++ {
		found := retry(c, finder, &p.find, 3, func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode })
		client := connect(found.NodeID)
		resp, err := client.Request(context.Background(), p.req, p.version)
		client.Close()
		var code int16
		switch r := resp.(type) {
		case *kmsg.ConsumerGroupHeartbeatResponse:
			code = r.ErrorCode
		case *kmsg.OffsetCommitResponse:
			code = r.Topics[0].Partitions[0].ErrorCode
		case *kmsg.EndTxnResponse:
			code = r.ErrorCode
		}
		if rejection := kerr.ErrorForCode(code); err == nil && !kerr.IsRetriable(rejection) {
			c.must(rejection)
			return failed
		}
		time.Sleep(20 * time.Millisecond)
	}
}
