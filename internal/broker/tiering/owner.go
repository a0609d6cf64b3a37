package tiering

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
	"github.com/gregor-kafka/gregor/vfs"
)

// makeGate creates the gate through which all other components use the tier. Only the gate may use ungated.
func (ts *Tier) makeGate(c *config.Broker, ungated *remote.Storage) {
	t := c.Tier()
	ts.Gate = owner.NewGate(owner.Options{
		NodeID: ts.opts.Logs.NodeID(), Catalog: ts.catalog, Storage: ungated, URL: t.URL, Folder: t.IsFolder(), Logger: ts.opts.Logger,
		Cluster: gateCluster{ts, usedTierPath(c), t.Metadata.Partitions},
	})
}

// RunGate starts to verify the tier in the background. The gate stops after the uploads and the final backup.
func (ts *Tier) RunGate(context.Context, *config.Broker) error {
	if ts == nil || ts.readOnly {
		return nil
	}
	ts.opts.Quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if d != nil && len(d.DeletedTopics)+len(d.ChangedTopics)+len(d.Configs) > 0 {
			ts.Gate.MetadataChanged()
		}
	})
	ts.opts.Started.Background("remote records of untiered topics", ts.verifyRemoteRecords)
	ts.opts.Started.Background("tier ownership", func(ctx context.Context) { ts.Gate.Run(ctx, ts.Manager) })
	return nil
}

// gateCluster implements owner.Cluster.
type gateCluster struct {
	ts         *Tier
	file       string // holds a usedTier
	partitions int    // of __remote_log_metadata, as configured
}

func (c gateCluster) Facts() owner.Facts {
	s := c.ts.opts.Standing()
	return owner.Facts{
		Image: c.ts.opts.Quorum.Image(), LogEnd: c.ts.opts.Quorum.LogEnd(), Ancestry: c.ts.opts.Quorum.Ancestry(), Member: s.Problems == nil && !s.CutOff,
		Claim: c.ts.opts.Settings.Now().String("gregor.tier.claim"),
	}
}

func (c gateCluster) CatchUp(ctx context.Context) error { return c.ts.opts.CatchUp(ctx) }

func (c gateCluster) SyncCatalog(p remote.Partition) bool {
	t := c.ts.opts.Quorum.Image().Topic(topic.RemoteLogMetadata)
	if t == nil {
		return false
	}
	index := catalog.PartitionFor(p, min(c.partitions, len(t.Partitions)))
	replica, err := c.ts.replicas.Partition(topic.Partition{Topic: t.Name, Partition: index})
	if err != nil || !slices.Contains(t.Partitions[index].ISR, c.ts.opts.Logs.NodeID()) {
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

func usedTierPath(c *config.Broker) string {
	return filepath.Join(c.MetadataLogDir(), checkpoint.TierUsed)
}

// used returns the zero value if the file is missing or unreadable. The catalog's segments then identify the tier.
func (c gateCluster) used() (u usedTier) {
	text, err := vfs.ReadFile(c.ts.opts.FS, c.file, 1<<16)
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
	c.ts.rememberWorking() // the probe at the startup may have failed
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
	err := vfs.WriteFileAtomic(c.ts.opts.FS, c.file, append(text, '\n'))
	if err != nil {
		c.ts.opts.Logger.Warn("cannot store the state of the tier; the next startup tries again", "file", c.file, "err", err)
	}
}
