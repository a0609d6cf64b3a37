package broker

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/peer"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/tier"
)

// followOptions returns the options of the replica fetchers. A standalone node has no fetchers.
func (b *Broker) followOptions(c *config.Broker) replica.FollowOptions {
	if !b.mode.Clustered() {
		return replica.FollowOptions{}
	}
	return replica.FollowOptions{
		Leader: func(id int32, fetcher int) replica.Leader {
			return b.monitorLeader(id, b.pools.replicaFetches.add(b.leader(c, id, fetcher)))
		},
		BrokerEpoch:       func() int64 { return b.lifecycle.Epoch() },
		MetadataCurrent:   func() bool { return b.standing().Current },
		Suspended:         b.metadataOutdated,
		RetentionOutdated: b.retentionOutdated,
		Tier:              b.followTier(),
		FetchersPerLeader: c.Int("num.replica.fetchers"),
		MaxWait:           c.Milliseconds("replica.fetch.wait.max.ms"),
		MinBytes:          c.Int("replica.fetch.min.bytes"),
		MaxBytes:          c.Int("replica.fetch.response.max.bytes"),
		PartitionMaxBytes: c.Int("replica.fetch.max.bytes"),
		Backoff:           c.Milliseconds("replica.fetch.backoff.ms"),
	}
}

// followTier returns the followers' access to remote storage, or nil without tiered storage.
func (b *Broker) followTier() *replica.FollowTier {
	if b.tier == nil {
		return nil
	}
	return &replica.FollowTier{
		StateAfter:   tier.States{Catalog: b.tier.catalog, Gate: b.tier.gate, Storage: b.tier.storage}.After,
		SkipUploaded: func() bool { return b.settings.now().Bool("follower.fetch.last.tiered.offset.enable") },
	}
}

// configureReplication applies the current throttles and number of fetchers.
func (b *Broker) configureReplication() {
	c := b.settings.now()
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

// leader returns a fetcher's connection to another broker.
func (b *Broker) leader(c *config.Broker, id int32, fetcher int) replica.Leader {
	client := peer.New(peer.Options{
		Dial:        b.dialBroker(c, id),
		Expect:      peer.Identity{ClusterID: b.logs.ClusterID(), NodeID: id},
		Verify:      b.verifyPeer,
		Reuse:       true,
		Serves:      func([]kmsg.ApiVersionsResponseApiKey) { b.replicas.Reached(id) },
		ClientID:    fmt.Sprintf("broker-%d-fetcher-%d", b.logs.NodeID(), fetcher),
		Timeout:     c.Milliseconds("replica.socket.timeout.ms"),
		ResponseMax: c.Int("replica.fetch.response.max.bytes") + c.Int("socket.request.max.bytes"), // one batch may exceed the requested size
	})
	return rpc.NewLeader(client, b.logs.NodeID(), func() int16 { return b.replicas.Image().Feature(metadata.MetadataVersion) })
}

// dialBroker returns a function that connects to another broker at its currently registered address.
func (b *Broker) dialBroker(c *config.Broker, id int32) func(context.Context) (net.Conn, error) {
	return func(ctx context.Context) (net.Conn, error) {
		address, err := addressOf(b.replicas.Image(), id, c.InterBrokerListener())
		if err != nil {
			return nil, err
		}
		return b.toBrokers.dial(ctx, address, address)
	}
}

// rackAware reports whether replica.selector.class names Kafka's RackAwareReplicaSelector. No other class is supported.
func rackAware(c *config.Broker) bool {
	class := c.String("replica.selector.class")
	return class[strings.LastIndexByte(class, '.')+1:] == "RackAwareReplicaSelector"
}

// addressOf returns host:port of a broker's listener.
func addressOf(img *metadata.Image, id int32, listener string) (string, error) {
	broker := img.Broker(id)
	if broker == nil {
		return "", fmt.Errorf("broker %d is not registered", id)
	}
	i := slices.IndexFunc(broker.Endpoints, func(e metadata.BrokerEndpoint) bool { return e.Name == listener })
	if i < 0 {
		return "", fmt.Errorf("broker %d has no listener %s", id, listener)
	}
	e := &broker.Endpoints[i]
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), nil
}
