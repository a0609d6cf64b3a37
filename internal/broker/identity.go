package broker

import (
	"fmt"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The range of generated node IDs. It lies above the IDs that operators choose, and is large enough to make collisions
// unlikely.
const generatedIDMin, generatedIDs = 1_000_000, 9_000_000

// withNodeID sets the node.id of a broker-only node that has none configured. It uses the ID in meta.properties, or
// generates a random one.
func withNodeID(c *config.Broker, w Env) *config.Broker {
	if c.Mode() != mode.Observer || c.IsSet("node.id") || c.IsSet("broker.id") {
		return c
	}
	meta, err := checkpoint.ReadMetaProperties(w.FileSystem(func() {}), filepath.Join(c.MetadataLogDir(), checkpoint.MetaPropertyFile))
	if err != nil || meta.NodeID == checkpoint.NoNode { // package logdir reports an unreadable file
		meta.NodeID = generatedIDMin + int32(random.Uint64(w.Random("node id"))%generatedIDs)
	}
	return c.WithNodeID(meta.NodeID)
}

func (b *Broker) newClusterID() string {
	if b.presetID.ID != "" {
		return b.presetID.ID
	}
	return uuid.From(b.env.Random("cluster id")).String()
}

// A ClusterID is a configured cluster ID. With the zero value, a new cluster gets a random ID.
type ClusterID struct {
	ID string // of a new cluster

	// RequiredBy names the flag or variable that requires an existing cluster to have this ID. If it is empty, an
	// existing cluster may have any ID.
	RequiredBy string
}

// check rejects log directories or controllers that belong to another cluster. It runs before anything is written.
func (c ClusterID) check(found *logdir.Inspection) error {
	if c.RequiredBy == "" || found.ClusterID == c.ID {
		return nil
	}
	for _, d := range found.Dirs {
		if d.HasMeta && d.Meta.ClusterID != "" {
			return fmt.Errorf("%s is %s, but the data directory %s belongs to cluster %s; use that ID, or another directory", c.RequiredBy, c.ID, d.Path, d.Meta.ClusterID)
		}
	}
	return fmt.Errorf("%s is %s, but the controllers belong to cluster %s; give all nodes the same cluster ID", c.RequiredBy, c.ID, found.ClusterID)
}
