package broker

import (
	"context"
	"math/bits"
	"strings"

	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/links"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
)

func (b *Broker) makeLinks(_ context.Context, c *config.Broker) error {
	b.links = &links.Links{
		Config: c, NodeID: b.logs.NodeID(), ClusterID: b.logs.ClusterID(), Dialer: &b.channels.ToBrokers, Verify: b.verifyPeer, Quorum: b.quorum,
		Replicas: func() *replica.Manager { return b.replicas }, Buffers: &b.pools.ReplicaFetches, Contacts: &b.contacts, Timings: b.timings,
		Started: &b.started,
	}
	return nil
}

// followOptions returns the options of the replica fetchers. A standalone node has no fetchers.
func (b *Broker) followOptions(c *config.Broker) replica.FollowOptions {
	realTime := b.env.Network == hostenv.DefaultNetwork() // virtual time would stop at a real socket
	if !b.mode.Clustered() {
		return replica.FollowOptions{RealTime: realTime}
	}
	return replica.FollowOptions{
		Leader:            b.links.Leader,
		BrokerEpoch:       func() int64 { return b.lifecycle.Epoch() },
		Leased:            func() bool { return b.lifecycle.Leased() },
		RetentionWentBack: b.rollback.RetentionWentBack,
		Tier:              b.tier.FollowOptions(),
		RealTime:          realTime,
		FetchersPerLeader: fetchersPerLeader(c, b.env.Cores(), len(b.quorum.Image().Brokers())),
		MaxWait:           c.Milliseconds("replica.fetch.wait.max.ms"),
		MinBytes:          c.Int("replica.fetch.min.bytes"),
		MaxBytes:          c.Int("replica.fetch.response.max.bytes"),
		PartitionMaxBytes: c.Int("replica.fetch.max.bytes"),
		Backoff:           c.Milliseconds("replica.fetch.backoff.ms"),
		GrowsMax:          !c.IsSet("replica.fetch.response.max.bytes"),
		GrowsPartitionMax: !c.IsSet("replica.fetch.max.bytes"),
	}
}

// fetchersPerLeader returns num.replica.fetchers. A fetcher uses one core at most, so by default all of them together can use
// half of the cores. The count is a power of two, so that few changes of the cluster's size restart the fetchers.
func fetchersPerLeader(c *config.Broker, cores, brokers int) int {
	const key, defaultMax = "num.replica.fetchers", 8
	if c.IsSet(key) {
		return c.Int(key)
	}
	leaders := max(brokers-1, 1)
	share := min(max(cores/2/leaders, 1), defaultMax)
	return 1 << (bits.Len(uint(share)) - 1)
}

// configureReplication applies the current throttles and number of fetchers.
func (b *Broker) configureReplication(img *metadata.Image) {
	c := b.settings.Now()
	b.configureFetchers(img)
	b.replicas.SetThrottles(c.Long("leader.replication.throttled.rate"), c.Long("follower.replication.throttled.rate"))
}

func (b *Broker) configureFetchers(img *metadata.Image) {
	b.replicas.SetFetchers(fetchersPerLeader(b.settings.Now(), b.env.Cores(), len(img.Brokers())))
}

// alterPartition returns the function that sends ISR changes to the controller, or nil on a standalone node.
func (b *Broker) alterPartition() func(context.Context, []replica.ISRRequest) ([]replica.ISRResponse, error) {
	if node, ok := b.controller.(*clusterNode); ok {
		return node.AlterPartition
	}
	return nil
}

// rackAware reports whether replica.selector.class names Kafka's RackAwareReplicaSelector. No other class is supported.
func rackAware(c *config.Broker) bool {
	class := c.String("replica.selector.class")
	return class[strings.LastIndexByte(class, '.')+1:] == "RackAwareReplicaSelector"
}
