package registrynode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// registryProtocol is the protocol type of the group of Confluent's registry and Karapace.
const registryProtocol = "sr"

// A cluster implements host.Cluster.
type cluster struct {
	rpc.SchemaLog
	o     Options
	group string
	last  atomic.Pointer[derivedTopic]
}

// A derivedTopic is a host.Topic with the inputs that it was derived from.
type derivedTopic struct {
	image  *metadata.Image
	config *config.Broker
	topic  host.Topic
}

func newCluster(c *config.Broker, o Options) *cluster {
	reader := rpc.TopicReader{Name: topic.Schemas, NodeID: o.NodeID, Local: o.Replicas, Remote: o.Peers, Timeout: c.Milliseconds("request.timeout.ms") / 2}
	return &cluster{TopicReader: reader, o: o, group: c.String("gregor.registry.takeover.group")}
}

// Topic implements host.Cluster.
func (c *cluster) Topic() (host.Topic, <-chan struct{}) {
	changed := c.o.Peers.Changed()
	img, settings, last := c.o.Quorum.Image(), c.o.Settings.Now(), c.last.Load()
	if last == nil || last.image != img || last.config != settings {
		last = &derivedTopic{img, settings, describe(img, settings)}
		c.last.Store(last)
	}
	return last.topic, changed
}

func describe(img *metadata.Image, c *config.Broker) host.Topic {
	t := host.Topic{Leader: metadata.NoLeader, Enabled: registrystate.Enabled(img), Owned: registrystate.Exists(img), Progress: registrystate.Of(img)}
	t.Mirror, t.Failover = mirrorstate.SchemasMirror(img), mirrorstate.ClusterOf(img).SchemasFailover
	t.Replaced = mirrorstate.SchemasReplaced(img)
	found := img.Topic(topic.Schemas)
	if found == nil {
		return t
	}
	t.ID, t.Leader, t.Epoch = found.ID, found.Partitions[0].Leader, found.Partitions[0].LeaderEpoch
	t.FullyReplicated = len(found.Partitions[0].ISR) == len(found.Partitions[0].Replicas)
	if t.Mirror == "" { // a copy gets its last schemas from the source
		t.Recoveries = metadata.Recoveries(t.Epoch)
	}
	switch policy := c.WithRegistry(t.Owned).TopicNamed(topic.Schemas, img.TopicConfigs(topic.Schemas)).List("cleanup.policy"); {
	case len(found.Partitions) > 1:
		t.Unsuitable = new(problem.RegistryTopicUnsuitable.New(fmt.Sprintf("the schema registry cannot use %s, because it has %d partitions", topic.Schemas, len(found.Partitions)),
			"copy its records to a topic with one partition, and recreate it from that (docs/schema-registry.md#take-over-from-another-registry)"))
	case slices.Contains(policy, "delete"):
		t.Unsuitable = new(problem.RegistryTopicUnsuitable.New(fmt.Sprintf("the schema registry cannot use %s, because its cleanup.policy deletes old records", topic.Schemas),
			fmt.Sprintf("run gregor configs set topic:%s cleanup.policy=compact", topic.Schemas)))
	}
	return t
}

// HasTopic implements host.Cluster.
func (c *cluster) HasTopic(name string) bool { return c.o.Quorum.Image().Topic(name) != nil }

// Current implements host.Cluster.
func (c *cluster) Current() bool { return c.o.Current() }

// WentBack implements host.Cluster.
func (c *cluster) WentBack() bool { return c.o.Holds.Stops(hold.IssueIDs, hold.AnyTopic) }

// MayHaveGoneBack implements host.Cluster.
func (c *cluster) MayHaveGoneBack() bool { return c.WentBack() || c.o.TierMayHaveRival() }

// CreateTopic implements host.Cluster.
func (c *cluster) CreateTopic(ctx context.Context) error {
	return c.o.TopicCreator.Create(ctx, topic.Schemas, func() controller.NewTopic {
		return api.NewTopic(c.o.Settings.Now().WithRegistry(true), c.o.Quorum.Image(), topic.Schemas)
	})
}

// StoreProgress implements host.Cluster.
func (c *cluster) StoreProgress(ctx context.Context, w extension.RegistryProgress) (extension.RegistryProgress, error) {
	return c.o.Controller.StoreRegistryProgress(ctx, w)
}

// Forward implements host.Cluster.
func (c *cluster) Forward(ctx context.Context, broker int32, r extension.RegistryRequest) (extension.RegistryResponse, error) {
	return c.o.Peers.ForwardToRegistry(ctx, broker, r)
}

// OtherRegistries implements host.Cluster.
func (c *cluster) OtherRegistries(ctx context.Context) (_ string, members int, err error) {
	offsets := c.o.Quorum.Image().Topic(topic.ConsumerOffsets)
	if offsets == nil {
		return c.group, 0, nil
	}
	var protocol string
	if coordinator := offsets.Partitions[topic.PartitionFor(c.group, int32(len(offsets.Partitions)))].Leader; coordinator != c.o.NodeID {
		protocol, members, err = c.o.Peers.CountMembers(ctx, coordinator, c.group)
	} else if d := c.o.Groups.Describe(ctx, c.group); !errors.Is(d.Err, group.ErrGroupIDNotFound) {
		protocol, members, err = d.ProtocolType, len(d.Members), d.Err
	}
	if protocol != registryProtocol {
		members = 0
	}
	return c.group, members, err
}
