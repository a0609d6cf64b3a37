package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/mirror"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// makeMirrors creates the manager of mirrors. It does nothing until the cluster has one.
func (b *Broker) makeMirrors(_ context.Context, c *config.Broker) error {
	b.mirrors = mirror.NewManager(mirror.Options{
		NodeID: b.logs.NodeID(), Replicas: b.replicas, Groups: b.coordinators.Groups, Authorizer: b.channels.Authorizer, Controller: b.controller,
		Peers: b.links.NewQueryPeers("mirrors", "connections for mirrors"), Budget: b.pools.ReplicaFetches.Add,
		Source: source.Options{
			Dial: b.env.Network.Dial, ReadFile: b.env.ReadFile, SecretDirs: c.MirrorSecretDirs(),
			ResponseMax: sourceFetchMax + c.Int("socket.request.max.bytes"), // one batch may exceed the requested size
		},
		Config: b.settings.Now, FreeBytes: b.freeBytes, Cleaner: b.cleaner, Transactions: b.coordinators.Transactions,
		EnsureOffsetsTopic: b.ensureOffsetsTopic, Now: b.env.Now, Logger: b.logger,
	})
	return nil
}

// freeBytes returns how much the log directories can take before they reject appends, or nil if that is unknown.
func (b *Broker) freeBytes() *int64 {
	spaces := b.logs.Spaces()
	if len(spaces) == 0 {
		return nil
	}
	var free int64
	for _, s := range spaces {
		free += max(s.Free-s.Reserve, 0)
	}
	return &free
}

// sourceFetchMax is the largest size to which a fetcher grows its requests.
const sourceFetchMax = 32 << 20

// ensureOffsetsTopic creates __consumer_offsets, as the first client of a group would.
func (b *Broker) ensureOffsetsTopic(ctx context.Context) error {
	return b.topicCreator.Create(ctx, topic.ConsumerOffsets, func() controller.NewTopic {
		return api.NewTopic(b.settings.Now(), b.quorum.Image(), topic.ConsumerOffsets)
	})
}

// configureMirrored applies the start and the end of mirroring to the retention of topics. After a new mirror has moved the
// next producer ID, the broker stops using the earlier ones, which the source may have issued too.
func (b *Broker) configureMirrored(d *metadata.Delta) {
	for _, t := range mirrorstate.ChangedTopics(d) {
		b.settings.ConfigureTopic(d.After, t)
	}
	if d.ProducerIDs && mirrorstate.Changed(d) {
		b.coordinators.ProducerIDs.Discard()
	}
}
