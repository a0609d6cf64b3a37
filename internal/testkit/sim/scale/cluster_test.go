package scale

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/pprof"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

const (
	replicationFactor = 3
	partitionsAtOnce  = 10_000 // the limit of one CreateTopics request
)

var (
	controllerIDs = []int{1, 2, 3}

	commonSettings = []string{
		"controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093", "controller.listener.names=CONTROLLER", "gregor.http.listener=:80",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT", "min.insync.replicas=2",
	}
	controllerSettings = slices.Concat(commonSettings, []string{"process.roles=controller", "listeners=CONTROLLER://n{id}:9093"})
	brokerSettings     = slices.Concat(commonSettings, []string{"process.roles=broker", "listeners=PLAINTEXT://n{id}:9092"})
)

// A size describes a cluster. It needs a broker in each zone of each kind that it has.
type size struct {
	brokers, light     int // light is part of brokers
	topics, partitions int // partitions is the total
}

// A largeCluster has three dedicated controllers, complete brokers and light brokers, in this order of IDs.
type largeCluster struct {
	*cluster.Cluster
	complete, light []int
	crashed         []int // see crash

	running map[int]*atomic.Pointer[lightBroker] // has a constant key for each light broker
	shared  atomic.Pointer[quorum.Quorum]        // of a running complete broker; the light ones read its metadata
}

func startCluster(t *testing.T, s size) *largeCluster {
	c := &largeCluster{running: map[int]*atomic.Pointer[lightBroker]{}}
	c.Cluster = cluster.New(t, c.launch)
	t.Cleanup(func() { // controlled shutdowns would take longer than the measurement
		c.crash(c.IDs()...)
		c.reap()
	})
	for n := range s.brokers {
		id := len(controllerIDs) + 1 + n
		if n < s.brokers-s.light {
			c.complete = append(c.complete, id)
		} else {
			c.light, c.running[id] = append(c.light, id), new(atomic.Pointer[lightBroker])
		}
	}
	c.Configure(controllerSettings, controllerIDs...)
	c.Configure(brokerSettings, c.brokers()...)
	c.delayControllerLinks()
	c.Start(controllerIDs...)
	c.Start(c.complete...)
	c.shared.Store(c.quorumOf(c.complete[0]))
	c.Start(c.light...)
	return c
}

// delayControllerLinks makes requests arrive one after another, so that they share no more commits than in a data center.
func (c *largeCluster) delayControllerLinks() {
	for _, from := range c.IDs() {
		for _, to := range controllerIDs {
			random := rand.New(rand.NewPCG(uint64(from), uint64(to)))
			if from != to {
				c.Link(from, to).SetDelay(func() time.Duration { return time.Duration(1+random.IntN(8)) * 250 * time.Microsecond })
			}
		}
	}
}

// launch starts a node whose goroutines have its ID as their profiler label.
func (c *largeCluster) launch(ctx context.Context, env cluster.Env) (b cluster.Broker, err error) {
	settings, _, err := config.Parse(nil, "", env.Settings)
	if err != nil {
		return nil, err
	}
	asNode(env.ID, func() {
		if c.running[env.ID] != nil {
			b, err = startLight(ctx, c, env, settings)
		} else {
			b, err = broker.Start(ctx, broker.Options{Config: settings, Logger: env.Logger, Env: broker.Env{FS: env.FS, Network: env.Network}})
		}
	})
	return b, err
}

func zoneOf(id int) int { return id % replicationFactor }

func asNode(id int, f func()) {
	pprof.Do(context.Background(), pprof.Labels("node", strconv.Itoa(id)), func(context.Context) { f() })
}

func (c *largeCluster) brokers() []int { return slices.Concat(c.complete, c.light) }

func (c *largeCluster) quorumOf(id int) *quorum.Quorum {
	return c.Node(id).Broker().(*broker.Broker).Quorum()
}

func (c *largeCluster) image() *metadata.Image { return c.shared.Load().Image() }

func (c *largeCluster) activeController() int { return int(c.shared.Load().Leader().ID) }

// fill creates the topics. The brokers take turns as the leader, and the followers are random brokers of the same kind
// in the other zones.
func (c *largeCluster) fill(s size) {
	random, brokers, each := rand.New(rand.NewPCG(1, 1)), c.brokers(), s.partitions/s.topics
	var topics []kmsg.CreateTopicsRequestTopic
	for n := range s.topics {
		t := newTopic(fmt.Sprint("topic-", n), -1, -1)
		for p := range each {
			leader, kind := brokers[(n*each+p)%len(brokers)], c.complete
			if c.running[leader] != nil {
				kind = c.light
			}
			replicas := []int32{int32(leader)}
			for len(replicas) < replicationFactor {
				id := int32(kind[random.IntN(len(kind))])
				if !slices.ContainsFunc(replicas, func(other int32) bool { return zoneOf(int(other)) == zoneOf(int(id)) }) {
					replicas = append(replicas, id)
				}
			}
			t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: replicas})
		}
		topics = append(topics, t)
	}
	for some := range slices.Chunk(topics, max(1, partitionsAtOnce/each)) {
		c.create(some...)
	}
}

// newTopic describes a topic with a retention of its own, as most topics have.
func newTopic(name string, partitions int32, factor int16) kmsg.CreateTopicsRequestTopic {
	return kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: partitions, ReplicationFactor: factor,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("86400000")}},
	}
}

func (c *largeCluster) create(topics ...kmsg.CreateTopicsRequestTopic) {
	resp := c.Request(c.complete[0], 9092, 7, &kmsg.CreateTopicsRequest{Topics: topics, TimeoutMillis: 60_000})
	for _, t := range resp.(*kmsg.CreateTopicsResponse).Topics {
		c.Must(kerr.ErrorForCode(t.ErrorCode))
	}
	c.awaitImage("the new topics", func(img *metadata.Image) bool { return img.Topic(topics[0].Topic) != nil })
}

// awaitImage waits until the metadata of all running complete brokers satisfies done.
func (c *largeCluster) awaitImage(what string, done func(*metadata.Image) bool) {
	c.Helper()
	lags := func(id int) bool {
		return c.Node(id).Broker() != nil && !slices.Contains(c.crashed, id) && !done(c.quorumOf(id).Image())
	}
	c.Poll(10*time.Millisecond, time.Minute, func() error {
		if slices.ContainsFunc(c.complete, lags) {
			return errors.New("still waiting for " + what)
		}
		return nil
	})
}

// crash kills nodes in one instant. Their goroutines take seconds to end, so a call of reap must follow the measurement.
func (c *largeCluster) crash(ids ...int) {
	for _, id := range ids {
		c.Node(id).Machine.Kill()
		if c.running[id] != nil {
			c.setRunning(id, nil)
		}
	}
	c.crashed = append(c.crashed, ids...)
}

func (c *largeCluster) reap() {
	var ended sync.WaitGroup
	for _, id := range c.IDs() {
		if slices.Contains(c.crashed, id) {
			ended.Go(func() { c.Kill(id) })
		}
	}
	ended.Wait()
	c.crashed = nil
}

// remove ends a broker by calling end, and waits until its partitions have other leaders.
func (c *largeCluster) remove(id int, end func(...int)) {
	other := slices.IndexFunc(c.complete, func(other int) bool { return other != id })
	c.shared.Store(c.quorumOf(c.complete[other]))
	asNode(id, func() { end(id) })
	c.awaitImage("new leaders", func(img *metadata.Image) bool {
		counts := img.ReplicaCounts(int32(id))
		return counts.Leaders+counts.Leaderless == 0
	})
}

// bringBack starts a broker, and waits until all its replicas are in sync.
func (c *largeCluster) bringBack(id int) {
	c.Start(id)
	c.awaitImage("the unfencing", func(img *metadata.Image) bool { return img.Broker(int32(id)).Active() })
	if c.running[id] != nil {
		c.expandISRs(int32(id))
	}
	c.awaitImage("full ISRs", func(img *metadata.Image) bool { return img.ReplicaCounts(int32(id)).OutOfSync == 0 })
}
