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
)

// followOptions returns the options of the replica fetchers. A standalone node has no fetchers.
func (b *Broker) followOptions(c *config.Broker) replica.FollowOptions {
	if !b.mode.Clustered() {
		return replica.FollowOptions{}
	}
	return replica.FollowOptions{
		Leader: func(id int32, fetcher int) replica.Leader {
			return b.monitorLeader(id, b.pools.ReplicaFetches.Add(b.leader(c, id, fetcher)))
		},
		BrokerEpoch:       func() int64 { return b.lifecycle.Epoch() },
		MetadataCurrent:   func() bool { return b.standing().Current },
		Suspended:         b.rewind.MetadataOutdated,
		RetentionOutdated: b.rewind.RetentionOutdated,
		Tier:              b.tier.FollowOptions(),
		FetchersPerLeader: c.Int("num.replica.fetchers"),
		MaxWait:           c.Milliseconds("replica.fetch.wait.max.ms"),
		MinBytes:          c.Int("replica.fetch.min.bytes"),
		MaxBytes:          c.Int("replica.fetch.response.max.bytes"),
		PartitionMaxBytes: c.Int("replica.fetch.max.bytes"),
		Backoff:           c.Milliseconds("replica.fetch.backoff.ms"),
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

// newPeers returns connections to the other brokers, whose client ID ends with purpose. name identifies them at shutdown.
func (b *Broker) newPeers(c *config.Broker, purpose, name string) *rpc.Peers {
	peers := rpc.NewPeers(func(id int32) peer.Options {
		return peer.Options{
			Dial: b.dialBroker(c, id), Expect: peer.Identity{ClusterID: b.logs.ClusterID(), NodeID: id}, Verify: b.verifyPeer,
			ClientID: fmt.Sprintf("broker-%d-%s", b.logs.NodeID(), purpose), Timeout: c.Milliseconds("request.timeout.ms"),
		}
	})
	b.quorum.Subscribe(func(img *metadata.Image, _ *metadata.Delta) { peers.SetImage(img) })
	b.started.OnStop(name, func(context.Context) error {
		peers.Close()
		return nil
	})
	return peers
}

// dialBroker returns a function that connects to another broker at its currently registered address.
func (b *Broker) dialBroker(c *config.Broker, id int32) func(context.Context) (net.Conn, error) {
	return func(ctx context.Context) (net.Conn, error) {
		address, err := addressOf(b.replicas.Image(), id, c.InterBrokerListener())
		if err != nil {
			return nil, err
		}
		return b.channels.ToBrokers.Dial(ctx, address, address)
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
