package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// maxProbeRounds is how many times a run may start probes. Each round has a producer ID of its own, after the IDs of the
// other producers.
const maxProbeRounds = 2

// A probe is an eager client that measures the time without service. It learns of a new leader as soon as any node
// does, and then abandons its request to the old one. It does not abandon a request while the leader stays the same.
type probe struct {
	name      string
	partition topic.Partition // whose leader serves the probe

	// send sends the probe's next request, or repeats it after a failure.
	send func(ctx context.Context, to *peer.Client) error

	// Guarded by probes.mu.
	served  time.Time     // when the last successful request was first sent
	longest time.Duration // the longest time until a request succeeded, since the fault
	err     error         // of the last attempt
}

// probes are a probe for each partition of the main topic, and one for each kind of coordinator.
type probes struct {
	s       *simulation
	list    []*probe
	faulted chan struct{} // closed at the moment of the fault
	fault   time.Time     // set before faulted is closed

	mu sync.Mutex
}

// startProbes starts the probes. Each sends one request, waits for begin, and then continues until ctx ends.
func (s *simulation) startProbes(ctx context.Context) *probes {
	all := &probes{s: s, faulted: make(chan struct{}), list: []*probe{
		{name: "the group coordinator", partition: topic.Partition{Topic: "__consumer_offsets"}, send: probeCommit},
		{name: "the transaction coordinator", partition: topic.Partition{Topic: "__transaction_state"}, send: probeProducerEpoch},
	}}
	for p := range int32(partitions) {
		all.list = append(all.list, &probe{name: fmt.Sprint("partition ", p), partition: topic.Partition{Topic: topicName, Partition: p}, send: s.probeProduce(p)})
	}
	s.probeRounds++
	for _, p := range all.list {
		var nodes []*peer.Client
		for _, n := range s.nodes {
			nodes = append(nodes, s.connect(n))
		}
		s.running.Go(func() {
			all.run(ctx, p, nodes)
			for _, n := range nodes {
				n.Close()
			}
		})
	}
	return all
}

// begin tells the probes that the fault has just been injected.
func (all *probes) begin() {
	all.fault = time.Now()
	close(all.faulted)
}

func (all *probes) run(ctx context.Context, p *probe, nodes []*peer.Client) {
	all.request(p, nodes)
	select {
	case <-all.faulted:
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		took := all.request(p, nodes)
		all.mu.Lock()
		p.longest = max(p.longest, took)
		all.mu.Unlock()
		time.Sleep(interval(time.Since(all.fault) / 4))
	}
}

// interval limits the time between two requests of a probe. The callers let it grow with the time that has passed, so
// that short outages are measured precisely and long ones cheaply.
func interval(d time.Duration) time.Duration {
	return min(max(d, 5*time.Millisecond), 250*time.Millisecond)
}

// request repeats a request until it succeeds or the run ends, and returns how long that took.
func (all *probes) request(p *probe, nodes []*peer.Client) time.Duration {
	began := time.Now()
	for all.s.ctx.Err() == nil {
		_, changed := all.s.metadata.image()
		err := all.attempt(p, nodes)
		all.mu.Lock()
		p.err = err
		if err == nil {
			p.served = began
		}
		all.mu.Unlock()
		if err == nil {
			break
		}
		select {
		case <-changed:
			time.Sleep(time.Millisecond)
		case <-time.After(interval(time.Since(began) / 50)):
		}
	}
	return time.Since(began)
}

// attempt sends a request to the current leader, and cancels it if the leader changes.
func (all *probes) attempt(p *probe, nodes []*peer.Client) error {
	currentLeader := func() (int32, <-chan struct{}) {
		img, changed := all.s.metadata.image()
		return img.Topic(p.partition.Topic).Partitions[p.partition.Partition].Leader, changed
	}
	leader, changed := currentLeader()
	if leader < 0 {
		return errors.New("it has no leader")
	}
	ctx, cancel := context.WithCancel(all.s.ctx)
	defer cancel()
	result := make(chan error, 1)
	all.s.running.Go(func() { result <- p.send(ctx, nodes[leader-1]) })
	for {
		select {
		case err := <-result:
			if err != nil {
				return fmt.Errorf("node %d: %w", leader, err)
			}
			return nil
		case <-changed:
			var now int32
			if now, changed = currentLeader(); now != leader {
				cancel()
			}
		}
	}
}

// servedSince returns an error unless each probe has completed a request that it began after t.
func (all *probes) servedSince(t time.Time) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, p := range all.list {
		if !p.served.After(t) {
			return fmt.Errorf("%s does not serve: %v", p.name, p.err)
		}
	}
	return nil
}

// longest returns the longest time without service, and the name of the probe that has measured it.
func (all *probes) longest() (time.Duration, string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	p := slices.MaxFunc(all.list, func(a, b *probe) int { return int(a.longest - b.longest) })
	return p.longest, p.name
}

func (s *simulation) probeProduce(partition int32) func(context.Context, *peer.Client) error {
	next := entry{producer: producers + s.probeRounds}
	return func(ctx context.Context, to *peer.Client) error {
		header := record.BuilderOptions{Producer: &record.Producer{ID: next.producer, BaseSequence: next.sequence}}
		resp, err := to.Request(ctx, produceRequest(topicName, partition, header, nil, nil), 9)
		if err != nil {
			return err
		}
		r := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if r.ErrorCode == 0 {
			s.checker.observe(partition, r.BaseOffset, next)
			next.sequence++
		}
		return kerr.ErrorForCode(r.ErrorCode)
	}
}

func probeCommit(ctx context.Context, to *peer.Client) error {
	resp, err := to.Request(ctx, &kmsg.OffsetCommitRequest{Group: "probe", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topicName, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: time.Now().UnixMilli()}}},
	}}, 9)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

// probeProducerEpoch requests a new producer epoch, which the coordinator must commit to its log.
func probeProducerEpoch(ctx context.Context, to *peer.Client) error {
	resp, err := to.Request(ctx, &kmsg.InitProducerIDRequest{TransactionalID: new("probe"), TransactionTimeoutMillis: 6000, ProducerID: -1, ProducerEpoch: -1}, 5)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.InitProducerIDResponse).ErrorCode)
}
