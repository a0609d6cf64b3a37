package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

const (
	producers       = 2                      // per partition
	produceInterval = 800 * time.Millisecond // at most
	retryBackoff    = 100 * time.Millisecond
)

func (s *simulation) newClientID() string { return fmt.Sprint(clientPrefix, s.serial.Add(1)) }

func (s *simulation) connect(n *node) *peer.Client { return s.connectTo(n.address()) }

func (s *simulation) connectTo(address string) *peer.Client {
	return peer.New(peer.Options{ClientID: s.newClientID(), Timeout: 3 * time.Second, Dial: func(ctx context.Context) (net.Conn, error) {
		nc, err := s.clients.Dial(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		return s.traffic.tap(nc, address), nil
	}})
}

// A client never requests metadata. It stays with a node while that node serves it, and otherwise tries the next one.
// That way it also reaches leaders that do not know that they are deposed.
type client struct {
	checker   *checker
	rng       *rand.Rand
	partition int32
	nodes     []*peer.Client
	at        int
	avoided   *atomic.Int32 // see simulation.avoided; nil: none
}

// startClient runs a client in a goroutine of its own.
func (s *simulation) startClient(partition int32, run func(*client)) {
	c := &client{checker: s.checker, rng: s.fork(), partition: partition, avoided: &s.avoided}
	for _, n := range s.nodes {
		c.nodes = append(c.nodes, s.connect(n))
	}
	s.running.Go(func() {
		run(c)
		for _, n := range c.nodes {
			n.Close()
		}
	})
}

func (s *simulation) startShareFeeders(ctx context.Context) {
	for p := range int32(transactors) {
		s.startClient(p, func(c *client) { c.feedQueue(ctx) })
	}
}

// startClients starts all clients. They stop when ctx ends, except for the share consumers, which finish their backlog
// and stop when sharing ends.
func (s *simulation) startClients(ctx, sharing context.Context) {
	start := s.startClient
	s.startShareFeeders(ctx)
	start(0, func(c *client) { c.runShareMember(ctx) })
	for i := range int32(shareConsumers * transactors) {
		start(i%transactors, func(c *client) { c.consumeShares(sharing, s) })
	}
	for i := range int32(streamsMembers) {
		start(i, func(c *client) { c.runStreamsMember(ctx) })
	}
	for p := range int32(transactors) {
		start(p, func(c *client) { c.transact(ctx, s) })
	}
	start(0, func(c *client) { c.keepTable(ctx) })
	for p := range int32(partitions) {
		start(p, func(c *client) { c.runMember(ctx) })
		start(p, func(c *client) { c.consume(ctx) })
		for id := range int64(producers) {
			start(p, func(c *client) { c.produce(ctx, id) })
		}
	}
	if s.plan.tier.enabled {
		s.startTierClients(ctx)
	}
	s.startFeatureClients(ctx)
}

func (c *client) nextNode() {
	c.at = (c.at + 1) % len(c.nodes)
	if c.avoided != nil && int(c.avoided.Load()) == c.at+1 {
		c.at = (c.at + 1) % len(c.nodes)
	}
	time.Sleep(retryBackoff)
}

// produce sends records one at a time as an idempotent producer, and retries each until it is acknowledged with
// acks=all.
func (c *client) produce(ctx context.Context, id int64) {
	for next := (entry{producer: id}); ctx.Err() == nil; {
		sent, header := time.Now(), record.BuilderOptions{Producer: &record.Producer{ID: id, BaseSequence: next.sequence}}
		resp, err := c.nodes[c.at].Request(ctx, produceRequest(topicName, c.partition, header, nil, make([]byte, 200)), 9)
		if err != nil {
			c.nextNode()
			continue
		}
		switch response := &resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]; {
		case response.ErrorCode == 0:
			c.checker.acknowledge(c.partition, response.BaseOffset, next, sent)
			next.sequence++
			time.Sleep(upTo(c.rng, produceInterval))
		case kerr.TypedErrorForCode(response.ErrorCode).Retriable, response.ErrorCode == kerr.OutOfOrderSequenceNumber.Code: // the latter comes from a deposed leader
			c.nextNode()
		default:
			c.checker.violate("partition %d rejected %v: %v", c.partition, next, kerr.ErrorForCode(response.ErrorCode))
			return
		}
	}
}

func produceRequest(name string, partition int32, header record.BuilderOptions, key, value []byte) *kmsg.ProduceRequest {
	b := record.NewBuilder(header)
	if err := b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Key: key, Value: value}); err != nil {
		panic("BUG: " + err.Error())
	}
	return batchRequest(name, partition, b.Build())
}

func batchRequest(name string, partition int32, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 2500, Topics: []kmsg.ProduceRequestTopic{{
		Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}}
}

// consume fetches from every node in turn, including followers, and rereads some records.
func (c *client) consume(ctx context.Context) {
	for ; ctx.Err() == nil; c.nextNode() {
		time.Sleep(upTo(c.rng, produceInterval))
		req := fetchRequest(topicName, c.partition, max(0, c.checker.known(c.partition)-c.rng.Int64N(8)), 1<<20)
		if resp, err := c.nodes[c.at].Request(ctx, req, 12); err == nil {
			c.checker.read(c.partition, resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
		}
	}
}
