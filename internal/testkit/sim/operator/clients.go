package operator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	mainTopic      = "t"
	mainPartitions = 3

	produceInterval = 400 * time.Millisecond
	requestTimeout  = 2 * time.Second
)

// dial connects from the clients' host. Any goroutine may call it.
func (r *run) dial(ctx context.Context, network, to string) (net.Conn, error) {
	for _, n := range r.nodes {
		if n.foreign.Load() && strings.HasPrefix(to, n.host+":") {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
	}
	return r.clients.Dial(ctx, network, to)
}

func (r *run) connect(host string) *peer.Client {
	return peer.New(peer.Options{ClientID: "sim", Timeout: requestTimeout + time.Second, Dial: func(ctx context.Context) (net.Conn, error) {
		return r.dial(ctx, "tcp", address(host, clientPort))
	}})
}

// serving returns the brokers of the cluster that have completed their startup.
func (r *run) serving() []*node {
	return slices.DeleteFunc(slices.Clone(r.brokers), func(n *node) bool { return n.foreign.Load() || ready(n) != nil })
}

var errNoBroker = errors.New("no broker is ready")

// request sends a request to the first broker that is ready.
func (r *run) request(req kmsg.Request) (kmsg.Response, error) {
	brokers := r.serving()
	if len(brokers) == 0 {
		return nil, errNoBroker
	}
	c := r.connect(brokers[0].host)
	defer c.Close()
	return c.Request(r.ctx, req, req.MaxVersion())
}

// leaders returns the host of the leader of each partition that exists, or "" if it has no leader.
func (r *run) leaders() (map[topic.Partition]string, error) {
	resp, err := r.request(kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, err
	}
	m, hosts, leaders := resp.(*kmsg.MetadataResponse), map[int32]string{}, map[topic.Partition]string{}
	for _, b := range m.Brokers {
		hosts[b.NodeID] = b.Host
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			leaders[topic.Partition{Topic: *t.Topic, Partition: p.Partition}] = hosts[p.Leader]
		}
	}
	return leaders, nil
}

func (r *run) createTopic(name string, partitions int32, replicas int16) {
	configs := r.plan.topicConfigs()
	if r.plan.tiered && name != mainTopic { // the brokers may have a short default by now
		configs = append(configs, kmsg.CreateTopicsRequestTopicConfig{Name: "retention.ms", Value: new("-1")})
	}
	r.await("creating topic "+name, time.Minute, func() error {
		resp, err := r.request(&kmsg.CreateTopicsRequest{TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: name, NumPartitions: partitions, ReplicationFactor: replicas,
			Configs: configs,
		}}})
		if err == nil {
			err = kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
		}
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	})
}

// addTopic creates a topic, and starts a producer for each of its partitions.
func (r *run) addTopic(name string, partitions int32, replicas int16) {
	r.createTopic(name, partitions, min(replicas, int16(len(r.brokers))))
	for i := range partitions {
		p := topic.Partition{Topic: name, Partition: i}
		r.partitions = append(r.partitions, p)
		if replicas == 1 {
			r.unreplicated = append(r.unreplicated, p)
		}
		r.running.Go(func() { r.produce(r.ctx, p, "", r.ledger) })
	}
}

// addLateTopic adds a topic that the snapshots and the nodes that are down do not know.
func (r *run) addLateTopic() {
	name, replicas := fmt.Sprint("late", len(r.partitions)), r.plan.minISR+r.rng.IntN(4-r.plan.minISR)
	r.record("create a topic", "name", name, "replicas", replicas)
	r.addTopic(name, 1, int16(replicas))
}

// produce sends records with acks=all until ctx ends. It stays with a broker while that broker accepts them, so that it
// also reaches leaders that do not know that they are deposed. It runs in a goroutine of its own.
func (r *run) produce(ctx context.Context, p topic.Partition, prefix string, to *ledger) {
	var brokers []*peer.Client
	for _, n := range r.brokers {
		c := r.connect(n.host)
		defer c.Close()
		brokers = append(brokers, c)
	}
	for at, sequence := 0, 0; ctx.Err() == nil; sleep(ctx, produceInterval) {
		for range brokers {
			sequence++
			c, err := send(ctx, brokers[at], p, value(fmt.Sprint(prefix, p, "#", sequence)))
			if err == nil {
				to.add(c)
				break
			}
			at = (at + 1) % len(brokers)
		}
	}
}

func send(ctx context.Context, to *peer.Client, p topic.Partition, v value) (commit, error) {
	sent, b := time.Now(), record.NewBuilder(record.BuilderOptions{})
	must(b.Append(record.Record{Timestamp: sent.UnixMilli(), Value: []byte(v)}))
	resp, err := to.Request(ctx, &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: int32(requestTimeout.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{{
		Topic: p.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.Partition, Records: b.Build()}},
	}}}, 9)
	if err != nil {
		return commit{}, err
	}
	result := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	return commit{v, p, result.BaseOffset, sent}, kerr.ErrorForCode(result.ErrorCode)
}

// awaitWrites waits until every partition that exists has acknowledged a new record.
func (r *run) awaitWrites(within time.Duration) {
	began := time.Now()
	r.await("producing", within, func() error {
		existing, err := r.leaders()
		if err != nil {
			return err
		}
		for _, p := range r.partitions {
			_, exists := existing[p]
			written := slices.ContainsFunc(r.ledger.commits(), func(c commit) bool { return c.partition == p && !c.sent.Before(began) })
			if exists && !written {
				return fmt.Errorf("%v accepts no records", p)
			}
		}
		return nil
	})
}

// consume returns the offsets of all records that a consumer can read now.
func (r *run) consume() map[value]int64 {
	read := map[value]int64{}
	leaders, _ := r.leaders() // without metadata, nothing is readable
	for p, host := range leaders {
		if host != "" && p.Topic != remoteMetadata && p != schemasPartition {
			r.consumePartition(host, p, read)
		}
	}
	for v := range read {
		if v.isForeign() {
			r.violate("histories have mixed: a consumer has read %q", v)
		}
	}
	return read
}

// consumePartition reads up to the high watermark or the first error. Like `gregor consume`, it skips corrupt offsets.
func (r *run) consumePartition(host string, p topic.Partition, read map[value]int64) {
	c := r.connect(host)
	defer c.Close()
	first := kmsg.NewListOffsetsRequestTopicPartition()
	first.Partition, first.Timestamp = p.Partition, -2 // the log start offset
	listed, err := c.Request(r.ctx, &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{first},
	}}}, 7)
	if err != nil {
		return
	}
	for next := listed.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset; next >= 0; {
		req, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p.Partition, next, 1<<20
		if r.plan.tiered { // a remote read takes time
			req.MinBytes, req.MaxWaitMillis = 1, 500
		}
		req.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
		resp, err := c.Request(r.ctx, req, 12)
		if err != nil {
			return
		}
		got := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		next++
		for offset, v := range values(got.RecordBatches) {
			read[v], next = offset, max(next, offset+1)
		}
		switch {
		case got.ErrorCode == kerr.CorruptMessage.Code && r.plan.tiered:
			r.violate("offset %d of %v is reported as corrupt, although no segment was damaged", wanted.FetchOffset, p)
		case got.ErrorCode == kerr.CorruptMessage.Code:
		case got.ErrorCode != 0 || r.plan.tiered && len(got.RecordBatches) == 0 || next >= got.HighWatermark:
			return
		}
	}
}
