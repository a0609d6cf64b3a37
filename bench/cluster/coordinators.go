//go:build linux

package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// together runs n calls of f concurrently, each with its own connection.
func together(n int, f func(i int, client *peer.Client)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			client := connect(1)
			defer client.Close()
			f(i, client)
		})
	}
	all.Wait()
}

// retry repeats a request until its error code is not retriable, for example until the coordinator has loaded.
func retry[R kmsg.Response](c *cluster, client *peer.Client, req kmsg.Request, version int16, code func(R) int16) R {
	for ; ; time.Sleep(5 * time.Millisecond) {
		resp, err := client.Request(context.Background(), req, version)
		c.must(err)
		if err := kerr.ErrorForCode(code(resp.(R))); !kerr.IsRetriable(err) {
			c.must(err)
			return resp.(R)
		}
	}
}

// prepare creates topic t and commits offsets for enough groups to load every partition of __consumer_offsets.
func (c *cluster) prepare(partitions int32) {
	c.create("t", partitions, 1)
	retry(c, c.clients[1], &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}, 3, func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode })
	for i := range 200 {
		c.commit(c.clients[1], fmt.Sprint("g", i), 1)
	}
}

func (c *cluster) commit(client *peer.Client, group string, partitions int32) {
	t := kmsg.OffsetCommitRequestTopic{Topic: "t"}
	for p := range partitions {
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: 1})
	}
	retry(c, client, &kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{t}}, 8,
		func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}

// A member is a member of a consumer group.
type member struct {
	next  kmsg.ConsumerGroupHeartbeatRequest
	owned int
}

func newMember(group string, n int) *member {
	return &member{next: kmsg.ConsumerGroupHeartbeatRequest{
		Group: group, MemberID: fmt.Sprintf("%022d", n), RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}}
}

// beat sends a heartbeat, and immediately another if it must acknowledge an assignment. It returns the interval until
// the next heartbeat.
func (m *member) beat(c *cluster, client *peer.Client) time.Duration {
	resp := retry(c, client, &m.next, 1, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode })
	m.next.MemberEpoch, m.next.RebalanceTimeoutMillis, m.next.SubscribedTopicNames, m.next.Topics = resp.MemberEpoch, -1, nil, nil
	if resp.Assignment == nil {
		return time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond
	}
	m.owned, m.next.Topics = 0, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, t := range resp.Assignment.Topics {
		m.owned, m.next.Topics = len(t.Partitions), append(m.next.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic(t))
	}
	return m.beat(c, client)
}

func manyGroups(c *cluster) {
	const connections, each, rounds, every = 100, 100, 5, 3 * time.Second
	c.prepare(1)
	before := c.resident(1)
	var members [connections][each]*member
	together(connections, func(i int, client *peer.Client) {
		for j := range each {
			members[i][j] = newMember(fmt.Sprint("group-", i, "-", j), 0)
			members[i][j].beat(c, client)
		}
	})
	load := func(send func(*member, *peer.Client)) float64 {
		began, spent := time.Now(), c.processorTime(1)
		together(connections, func(i int, client *peer.Client) {
			for j := range rounds * each {
				time.Sleep(time.Until(began.Add(time.Duration(j*connections+i) * every / (connections * each))))
				send(members[i][j%each], client)
			}
		})
		return 100 * float64(c.processorTime(1)-spent) / float64(time.Since(began))
	}
	beats := load(func(m *member, client *peer.Client) { m.beat(c, client) })
	c.report("10,000 groups with a heartbeat every 3 s: CPU use", "% of a core", beats)
	c.report("10,000 groups: resident memory per group", "KiB", float64(c.resident(1)-before)/connections/each/1024)
	c.report("as many empty requests: CPU use", "% of a core", load(func(_ *member, client *peer.Client) {
		retry(c, client, &kmsg.DescribeGroupsRequest{}, 5, func(kmsg.Response) int16 { return 0 })
	}))
}

// rebalance measures how long it takes, after 999 members join a group whose only member has 1,000 partitions, until
// each member has one. The first rounds are a warm-up.
func rebalance(c *cluster) {
	const size, rounds = 1000, 4
	c.prepare(size)
	for round := range rounds {
		first := newMember(fmt.Sprint("big", round), 0)
		first.beat(c, c.clients[1])
		time.Sleep(2 * time.Second)
		var served atomic.Int32
		began, took, slowest := time.Now(), make([]time.Duration, size), make([]time.Duration, size)
		together(size, func(i int, client *peer.Client) {
			m := newMember(first.next.Group, i)
			if i == 0 {
				m = first
			}
			for pause := time.Duration(0); served.Load() < size; time.Sleep(pause) {
				sent := time.Now()
				pause = m.beat(c, client)
				slowest[i] = max(slowest[i], time.Since(sent))
				if m.owned == 1 && took[i] == 0 {
					took[i] = time.Since(began)
					served.Add(1)
				}
			}
		})
		if round == rounds-1 {
			c.reportTime("999 members join a group with 1,000 partitions", quantile(took, 1))
			c.reportTime("the slowest heartbeat meanwhile", quantile(slowest, 1))
		}
	}
}

func manyOffsets(c *cluster) {
	const groups, partitions = 10_000, 100
	c.prepare(partitions)
	for i := range groups {
		c.commit(c.clients[1], fmt.Sprint("g", i), partitions)
	}
	c.stop()
	began := time.Now()
	c.run()
	for i := range 200 {
		req := &kmsg.OffsetFetchRequest{Group: fmt.Sprint("g", i)}
		if resp := retry(c, c.clients[1], req, 7, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode }); len(resp.Topics[0].Partitions) != partitions {
			c.must(fmt.Errorf("%s has lost offsets", req.Group))
		}
	}
	c.reportTime("startup until a million committed offsets are served", time.Since(began))
	c.reportMemory("resident memory with a million committed offsets", c.resident(1))
}

// repeat keeps producing one record to each partition in [first, end), in transactions if id is set. It returns the
// durations of the rounds in the second half of the run.
func (c *cluster) repeat(id string, first, end int32, lasts time.Duration) (times []time.Duration) {
	opts := []kgo.Opt{kgo.SeedBrokers(address(1)), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(), kgo.ProducerBatchCompression(kgo.NoCompression())}
	if id != "" {
		opts = append(opts, kgo.TransactionalID(id))
	}
	client, err := kgo.NewClient(opts...)
	c.must(err)
	defer client.Close()
	for ctx, start := context.Background(), time.Now(); time.Since(start) < lasts; {
		began := time.Now()
		if id != "" {
			c.must(client.BeginTransaction())
		}
		for p := first; p < end; p++ {
			client.Produce(ctx, &kgo.Record{Topic: "t", Partition: p, Value: make([]byte, 100)}, func(_ *kgo.Record, err error) { c.must(err) })
		}
		c.must(client.Flush(ctx))
		if id != "" {
			c.must(client.EndTransaction(ctx, kgo.TryCommit))
		}
		if began.Sub(start) > lasts/2 {
			times = append(times, time.Since(began))
		}
	}
	return times
}

func transactions(c *cluster) {
	const producers, lasts = 16, 30 * time.Second
	c.create("t", producers, 1)
	var count atomic.Int64
	together(producers, func(i int, _ *peer.Client) {
		count.Add(int64(len(c.repeat(fmt.Sprint("x", i), int32(i), int32(i+1), lasts))))
	})
	ten, one := quantile(c.repeat("ten", 0, 10, lasts/6), 0.5), quantile(c.repeat("", 0, 1, lasts/6), 0.5)
	c.report("transactions of 16 producers", "per second", float64(count.Load())/(lasts/2).Seconds())
	c.reportTime("a transaction over 10 partitions, p50", ten)
	c.reportTime("a record without a transaction, p50", one)
}
