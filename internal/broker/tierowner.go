package broker

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// makeTierGate creates the gate through which all other components use the tier. Only the gate may use ungated.
func (b *Broker) makeTierGate(c *config.Broker, ungated *remote.Storage) {
	t := c.Tier()
	b.tier.gate = owner.NewGate(owner.Options{
		NodeID: b.logs.NodeID(), Catalog: b.tier.catalog, Storage: ungated, URL: t.URL, Folder: t.S3 == nil, Logger: b.logger,
		Cluster: gateCluster{b, filepath.Join(metadataDir(c), checkpoint.TierUsed), t.Metadata.Partitions},
	})
}

// runTierGate starts to verify the tier in the background. The gate stops after the uploads and the final backup.
func (b *Broker) runTierGate(context.Context, *config.Broker) error {
	if b.tier == nil {
		return nil
	}
	b.quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if d != nil && len(d.DeletedTopics)+len(d.ChangedTopics)+len(d.Configs) > 0 {
			b.tier.gate.MetadataChanged()
		}
	})
	b.background("remote records of untiered topics", b.verifyRemoteRecords)
	b.background("tier ownership", func(ctx context.Context) { b.tier.gate.Run(ctx, b.tier.manager) })
	return nil
}

// gateCluster implements owner.Cluster.
type gateCluster struct {
	b          *Broker
	file       string // holds a usedTier
	partitions int    // of __remote_log_metadata, as configured
}

func (c gateCluster) Facts() owner.Facts {
	s := c.b.standing()
	return owner.Facts{
		Image: c.b.quorum.Image(), LogEnd: c.b.quorum.LogEnd(), Ancestry: c.b.quorum.Ancestry(), Member: s.Problem == "" && !s.CutOff,
		Claim: c.b.settings.now().String("gregor.tier.claim"),
	}
}

func (c gateCluster) SyncCatalog(p remote.Partition) bool {
	t := c.b.quorum.Image().Topic(topic.RemoteLogMetadata)
	if t == nil {
		return false
	}
	index := catalog.PartitionFor(p, min(c.partitions, len(t.Partitions)))
	replica, err := c.b.replicas.Partition(topic.Partition{Topic: t.Name, Partition: index})
	if err != nil || !slices.Contains(t.Partitions[index].ISR, c.b.logs.NodeID()) {
		return false
	}
	log, err := replica.Log()
	return err == nil && log.FlushTo(log.Offsets().End) == nil
}

// A usedTier lets a broker notice an empty place even while the catalog lists no segment.
type usedTier struct {
	History    string `json:"history,omitempty"`
	Generation string `json:"generation"`
	Rival      bool   `json:"rival,omitempty"`
}

// used returns the zero value if the file is missing or unreadable. The catalog's segments then identify the tier.
func (c gateCluster) used() (u usedTier) {
	text, err := vfs.ReadFile(c.b.fs, c.file, 1<<16)
	if err != nil || json.Unmarshal(text, &u) != nil {
		return usedTier{}
	}
	return u
}

func (c gateCluster) RemembersTier(id owner.Identity) bool {
	u := c.used()
	return u.Generation == id.Generation.String() || u.History != "" && u.History == id.History
}

func (c gateCluster) RememberTier(id owner.Identity) {
	c.store(usedTier{History: id.History, Generation: id.Generation.String()})
}

func (c gateCluster) RemembersRival() bool { return c.used().Rival }

func (c gateCluster) RememberRival(rival bool) {
	u := c.used()
	u.Rival = rival
	c.store(u)
}

func (c gateCluster) store(u usedTier) {
	if c.used() == u {
		return
	}
	text, _ := json.Marshal(u) // no field can fail
	err := vfs.WriteFileAtomic(c.b.fs, c.file, append(text, '\n'))
	if err != nil {
		c.b.logger.Warn("cannot store the state of the tier; the next startup tries again", "file", c.file, "err", err)
	}
}
