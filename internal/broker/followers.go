package broker

import (
	"context"
	"strings"

	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/links"
	"github.com/gregor-kafka/gregor/internal/config"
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
		FetchersPerLeader: c.Int("num.replica.fetchers"),
		MaxWait:           c.Milliseconds("replica.fetch.wait.max.ms"),
		MinBytes:          c.Int("replica.fetch.min.bytes"),
		MaxBytes:          c.Int("replica.fetch.response.max.bytes"),
		PartitionMaxBytes: c.Int("replica.fetch.max.bytes"),
		Backoff:           c.Milliseconds("replica.fetch.backoff.ms"),
		GrowsMax:          !c.IsSet("replica.fetch.response.max.bytes"),
		GrowsPartitionMax: !c.IsSet("replica.fetch.max.bytes"),
	}
}

// configureReplication applies the current throttles and number of fetchers.
func (b *Broker) configureReplication() {
	c := b.settings.Now()
	b.replicas.SetFetchers(c.Int("num.replica.fetchers"))
	b.replicas.SetThrottles(c.Long("leader.replication.throttled.rate"), c.Long("follower.replication.throttled.rate"))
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
