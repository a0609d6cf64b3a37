package tiering

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/web"
)

// makeManager creates the manager of uploads and deletions. It must exist before the first metadata is applied.
func (ts *Tier) makeManager(c *config.Broker) {
	t := c.Tier()
	ts.Manager = tier.New(tier.Options{
		NodeID: ts.opts.Logs.NodeID(), Cluster: tierCluster{ts}, Catalog: ts.catalog, Gate: ts.Gate, Storage: ts.Storage, Store: ts.store,
		URL: t.URL, ProbeKey: fmt.Sprintf("%sgregor-probe-%s-%d", t.Prefix, url.PathEscape(ts.opts.Logs.ClusterID()), ts.opts.Logs.NodeID()),
		UploadMemory: &ts.opts.Pools.TierUploads,
		Settings:     tier.BrokerSettings(c), Now: ts.opts.Env.Now, Random: ts.opts.Env.Random("remote segment IDs"), Logger: ts.opts.Logger,
	})
}

// StartManager starts the uploads and deletions, and serves their state.
func (ts *Tier) StartManager(context.Context, *config.Broker) error {
	if ts == nil || ts.readOnly {
		return nil
	}
	m := ts.Manager
	m.Start()
	if ts.failedProbe { // health reports the failure even if no topic needs the store yet
		m.StoreFailed()
	}
	ts.opts.Started.OnStop("tiered storage", func(context.Context) error {
		m.Close()
		return nil
	})
	ts.opts.Web.HandleTier(func(topicName string) tier.Status {
		status := m.Status(topicName)
		status.Problems = problem.Lines(ts.Problems())
		return status
	})
	ts.opts.Web.Collect(web.Tier(m, ts.opts.SeriesLimits, ts.opts.MetadataCurrent))
	return nil
}

// Apply tells the manager about deleted topics and changed configs. The logs must have their new configs, and the
// replicas of deleted topics must still exist.
func (ts *Tier) Apply(d *metadata.Delta) {
	m := ts.Manager
	for _, t := range undeletestate.Gone(d) {
		m.TopicDeleted(t)
	}
	for _, r := range d.Configs {
		if ts.opts.Settings.Concerns(r) {
			m.Reconfigure(tier.BrokerSettings(ts.opts.Settings.Now()))
		} else if t := ts.replicas.Topic([]byte(r.Name)); r.Type == metadata.ResourceTopic && t != nil {
			for p := range t.Partitions {
				m.Changed(p.ID())
			}
		}
	}
}

// Problems returns what keeps tiered storage from working. These problems do not make the broker unready, because
// all brokers have them at the same time and still serve their local data.
func (ts *Tier) Problems() []problem.Problem {
	if ts == nil {
		return nil
	}
	list := slices.Concat(ts.catalog.Problems(), ts.Manager.Problems())
	if len(list) == 0 { // a failing store also fails the backup
		list = ts.backupProblems()
	}
	return slices.Concat(list, ts.ReadHealth().Problems)
}

// tierCluster implements tier.Cluster.
type tierCluster struct{ ts *Tier }

func (c tierCluster) Replica(id topic.Partition) tier.Replica {
	if p, err := c.ts.replicas.Partition(id); err == nil {
		return p
	}
	return nil
}

func (c tierCluster) Replicas(f func(tier.Replica)) {
	c.ts.replicas.Partitions(func(p *replica.Partition) { f(p) })
}

func (c tierCluster) Image() *metadata.Image { return c.ts.opts.Image() }

func (c tierCluster) Current() bool { return c.ts.opts.Standing().Current }

func (c tierCluster) Holds() hold.Gate { return c.ts.opts.Holds }

func (c tierCluster) RemovedTopics(ids map[uuid.UUID]bool) (map[uuid.UUID]bool, error) {
	return c.ts.opts.Quorum.RemovedTopics(ids)
}

// ExpiredUnder is tier.Manager.ExpiredUnder. ts may be nil.
func (ts *Tier) ExpiredUnder(p topic.Partition, retentionMs, retentionBytes int64) int64 {
	if ts == nil {
		return 0
	}
	return ts.Manager.ExpiredUnder(p, retentionMs, retentionBytes)
}
