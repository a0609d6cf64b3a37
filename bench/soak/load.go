//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/bench/internal/probe"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// The topics of the load. Each node leads one partition of each.
const (
	plainTopic  = "plain"
	syncedTopic = "synced" // has flush.messages=1
	partitions  = 3
)

// A load produces up to ten records a second to each partition. It also changes a topic's configuration every two seconds,
// so that the controllers have to write and sync the metadata log.
type load struct {
	stop func()
	gaps []*probe.Gaps // by topic

	mu        sync.Mutex
	latencies []time.Duration
	changes   int
}

// startLoad creates the topics, and returns when every partition has accepted a record.
func startLoad(ctx context.Context, c *cluster) (*load, error) {
	if err := createTopics(ctx, c); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	l := &load{stop: func() {
		cancel()
		running.Wait()
	}}
	for _, name := range []string{plainTopic, syncedTopic} {
		gaps := probe.NewGaps(partitions)
		l.gaps = append(l.gaps, gaps)
		p := &probe.Producer{
			Nodes: []int32{1, 2, 3}, Topic: name, Partitions: partitions, Interval: 100 * time.Millisecond, Value: make([]byte, 100),
			Dial: func(ctx context.Context, id int32) (net.Conn, error) { return c.nodes[id-1].dial(ctx) },
			Acknowledged: func(partition int32, latency time.Duration) {
				gaps.Mark(partition, time.Now())
				l.mu.Lock()
				defer l.mu.Unlock()
				l.latencies = append(l.latencies, latency)
			},
		}
		running.Go(func() { p.Run(ctx) })
	}
	running.Go(func() { l.changeMetadata(ctx, c) })
	if err := l.awaitService(ctx); err != nil {
		l.stop()
		return nil, err
	}
	return l, nil
}

func createTopics(ctx context.Context, c *cluster) error {
	var assignment []kmsg.CreateTopicsRequestTopicReplicaAssignment
	for p := range int32(partitions) {
		assignment = append(assignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{p + 1, (p+1)%3 + 1, (p+2)%3 + 1}})
	}
	resp, err := c.nodes[0].client.Request(ctx, &kmsg.CreateTopicsRequest{TimeoutMillis: 20_000, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: plainTopic, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: assignment},
		{Topic: syncedTopic, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: assignment, Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "flush.messages", Value: new("1")},
		}},
	}}, 4)
	if err != nil {
		return fmt.Errorf("creating topics: %w", err)
	}
	for _, t := range resp.(*kmsg.CreateTopicsResponse).Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return fmt.Errorf("creating topic %s: %w", t.Topic, err)
		}
	}
	return nil
}

func (l *load) changeMetadata(ctx context.Context, c *cluster) {
	for i := 0; backoff.Sleep(ctx, 2*time.Second) == nil; i++ {
		resp, err := c.nodes[i%len(c.nodes)].client.Request(ctx, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: plainTopic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.bytes", Value: new(fmt.Sprint(1e12 + int64(i)))}},
		}}}, 1)
		if err == nil && resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode == 0 {
			l.mu.Lock()
			l.changes++
			l.mu.Unlock()
		}
	}
}

// awaitService waits for three seconds, so that a failover that is under way completes, and then until every partition has
// accepted another record.
func (l *load) awaitService(ctx context.Context) error {
	since := time.Now().Add(3 * time.Second)
	return await(ctx, "acknowledgments", func() error {
		if slices.ContainsFunc(l.gaps, func(g *probe.Gaps) bool { return !g.AllAfter(since) }) {
			return errors.New("a partition accepts no records")
		}
		return nil
	})
}

// reset discards the figures so far.
func (l *load) reset() {
	l.longestGap()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latencies, l.changes = nil, 0
}

func (l *load) medianLatency() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.latencies) == 0 {
		return 0
	}
	slices.Sort(l.latencies)
	return l.latencies[len(l.latencies)/2]
}

// longestGap returns the longest time without an acknowledgment of any partition since the previous call.
func (l *load) longestGap() (longest time.Duration) {
	for _, g := range l.gaps {
		longest = max(longest, g.Take())
	}
	return longest.Round(time.Millisecond)
}

func (l *load) summary() string {
	median := l.medianLatency()
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Sprintf("%d metadata changes; %d records acknowledged with a median latency of %v", l.changes, len(l.latencies), median.Round(100*time.Microsecond))
}
