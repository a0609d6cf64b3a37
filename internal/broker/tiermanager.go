package broker

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/uuid"
	"github.com/gregor-kafka/gregor/internal/web"
)

// makeTierManager creates the manager of uploads and deletions. It must exist before the first metadata is applied.
func (b *Broker) makeTierManager(c *config.Broker) {
	t := c.Tier()
	b.tier.manager = tier.New(tier.Options{
		NodeID: b.logs.NodeID(), Cluster: tierCluster{b}, Catalog: b.tier.catalog, Gate: b.tier.gate, Storage: b.tier.storage, Store: b.tier.store,
		URL: t.URL, ProbeKey: fmt.Sprintf("%sgregor-probe-%s-%d", t.Prefix, url.PathEscape(b.logs.ClusterID()), b.logs.NodeID()),
		UploadMemory: &b.pools.tierUploads,
		Settings:     tier.BrokerSettings(c), Now: b.env.Now, Random: b.env.Random("remote segment IDs"), Logger: b.logger,
	})
}

// startTierManager starts the uploads and deletions, and serves their state.
func (b *Broker) startTierManager(context.Context, *config.Broker) error {
	if b.tier == nil {
		b.web.HandleTier(nil)
		return nil
	}
	m := b.tier.manager
	m.Start()
	b.onStop("tiered storage", func(context.Context) error {
		m.Close()
		return nil
	})
	b.web.HandleTier(func(topicName string) tier.Status {
		status := m.Status(topicName)
		status.Problems = b.tierProblems()
		return status
	})
	b.web.Collect(web.Tier(m, b.seriesLimits))
	return nil
}

// applyToTier tells the manager about deleted topics and changed configs. The logs must have their new configs, and the
// replicas of deleted topics must still exist.
func (b *Broker) applyToTier(d *metadata.Delta) {
	m := b.tier.manager
	for _, t := range d.DeletedTopics {
		m.TopicDeleted(t)
	}
	for _, r := range d.Configs {
		if b.settings.concerns(r) {
			m.Reconfigure(tier.BrokerSettings(b.settings.now()))
		} else if t := b.replicas.Topic([]byte(r.Name)); r.Type == metadata.ResourceTopic && t != nil {
			for p := range t.Partitions {
				m.Changed(p.ID())
			}
		}
	}
}

// tierProblems returns what keeps tiered storage from working. These problems do not make the broker unready, because
// all brokers have them at the same time and still serve their local data.
func (b *Broker) tierProblems() []string {
	if b.tier == nil {
		return nil
	}
	list := slices.Concat(b.tier.catalog.Problems(), b.tier.manager.Problems())
	if len(list) == 0 { // a failing store also fails the backup
		list = b.backupProblems()
	}
	return slices.Concat(list, b.remoteReadHealth().Problems)
}

// tierCluster implements tier.Cluster.
type tierCluster struct{ b *Broker }

func (c tierCluster) Replica(id topic.Partition) tier.Replica {
	if p, err := c.b.replicas.Partition(id); err == nil {
		return p
	}
	return nil
}

func (c tierCluster) Replicas(f func(tier.Replica)) {
	c.b.replicas.Partitions(func(p *replica.Partition) { f(p) })
}

func (c tierCluster) Image() *metadata.Image { return c.b.image() }

func (c tierCluster) Current() bool { return c.b.standing().Current }

func (c tierCluster) RemovedTopics(ids map[uuid.UUID]bool) (map[uuid.UUID]bool, error) {
	return c.b.quorum.RemovedTopics(ids)
}
