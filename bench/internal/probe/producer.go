// Package probe measures for how long a cluster does not accept records. Its producer has no timeout or backoff that
// could add to that time.
package probe

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A Producer writes single records with acks=all to every partition of a topic. It polls the metadata of all nodes, and
// abandons a request as soon as any node reports a new leader.
type Producer struct {
	Nodes      []int32
	Dial       func(ctx context.Context, node int32) (net.Conn, error)
	Topic      string
	Partitions int32
	Value      []byte // of every record
	// Interval is the time between two records of a partition, and between two Metadata requests to a node.
	Interval time.Duration
	// Acknowledged is called for each acknowledged record, concurrently for different partitions.
	Acknowledged func(partition int32, latency time.Duration)

	mu      sync.Mutex
	leaders []leader // by partition
}

type leader struct {
	node, epoch int32
	abandon     func() // cancels the partition's latest request
}

// Run produces until ctx ends.
func (p *Producer) Run(ctx context.Context) {
	p.leaders = make([]leader, p.Partitions)
	for i := range p.leaders {
		p.leaders[i] = leader{node: -1, epoch: -1, abandon: func() {}}
	}
	var all sync.WaitGroup
	for _, node := range p.Nodes {
		all.Go(func() { p.watch(ctx, node) })
	}
	for partition := range p.Partitions {
		all.Go(func() { p.produce(ctx, partition) })
	}
	all.Wait()
}

func (p *Producer) connect(node int32) *peer.Client {
	return peer.New(peer.Options{Dial: func(ctx context.Context) (net.Conn, error) { return p.Dial(ctx, node) }})
}

// watch adopts the leaders that a node reports, unless another node has reported a later leader epoch.
func (p *Producer) watch(ctx context.Context, node int32) {
	client := p.connect(node)
	defer client.Close()
	for ; ctx.Err() == nil; time.Sleep(p.Interval) {
		resp, err := client.Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &p.Topic}}}, 9)
		if err != nil {
			continue
		}
		p.mu.Lock()
		for _, reported := range resp.(*kmsg.MetadataResponse).Topics[0].Partitions {
			if l := &p.leaders[reported.Partition]; reported.Leader >= 0 && reported.LeaderEpoch > l.epoch {
				if reported.Leader != l.node {
					l.abandon()
				}
				l.node, l.epoch = reported.Leader, reported.LeaderEpoch
			}
		}
		p.mu.Unlock()
	}
}

func (p *Producer) produce(ctx context.Context, partition int32) {
	clients := map[int32]*peer.Client{}
	for _, node := range p.Nodes {
		clients[node] = p.connect(node)
		defer clients[node].Close()
	}
	for ; ctx.Err() == nil; time.Sleep(p.Interval) {
		attempt, cancel := context.WithCancel(ctx)
		p.mu.Lock()
		client := clients[p.leaders[partition].node]
		p.leaders[partition].abandon = cancel
		p.mu.Unlock()
		began := time.Now()
		if client != nil && p.send(attempt, client, partition) {
			p.Acknowledged(partition, time.Since(began))
		}
		cancel()
	}
}

// send reports whether one record was acknowledged.
func (p *Producer) send(ctx context.Context, client *peer.Client, partition int32) bool {
	b := record.NewBuilder(record.BuilderOptions{})
	if err := b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: p.Value}); err != nil {
		panic("BUG: " + err.Error())
	}
	resp, err := client.Request(ctx, &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: p.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: b.Build()}},
	}}}, 9)
	return err == nil && resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
}
