package readonly

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// readMetadata finds the newest metadata. A log that is corrupt or truncated may have had ACLs and users that no other
// has, so it fails the startup unless the operator accepts that.
func (v *View) readMetadata(context.Context) error {
	v.stored = metadata.NewImage(v.clusterID)
	var history, historyDir string
	for _, d := range v.Dirs {
		if !d.hasMetadataLog {
			continue
		}
		img, err := v.readMetadataLog(d)
		if err != nil && !v.o.Broker.AcceptMetadataLoss && v.o.Written["gregor.accept.metadata.loss"] != "true" {
			return fmt.Errorf("the metadata log in %s cannot be read completely, so its ACLs and users are unknown: %w; "+
				"to serve the records with the remaining metadata, or without any, add --accept-metadata-loss", d.Path, err)
		}
		if err != nil {
			v.warn(problem.ReadOnlyUnprotected, fmt.Sprintf("the metadata log in %s cannot be read completely, so its ACLs, users and configs may not apply: %s", d.Path, human.ErrorLine(err)),
				"add the directory of a node with an intact metadata log")
		}
		if img == nil || img.Feature(metadata.MetadataVersion) == 0 {
			continue
		}
		id := lineage.Of(img).ID
		if id != "" && history != "" && id != history {
			return fmt.Errorf("%s and %s have the same cluster ID, but their clusters were formed separately; serve each with its own process", historyDir, d.Path)
		} else if id != "" {
			history, historyDir = id, d.Path
		}
		if v.MetadataDir == "" || cmp.Or(cmp.Compare(img.Epoch, v.stored.Epoch), cmp.Compare(img.Offset, v.stored.Offset)) > 0 {
			v.stored, v.MetadataDir = img, d.Path
		}
	}
	if v.MetadataDir == "" {
		v.warn(problem.ReadOnlyMetadata, "the directories have no metadata log, so ACLs, users and topic configs are unknown, and there may be further topics and partitions",
			"if the cluster used KRaft, add --data with a node's metadata.log.dir")
	}
	return nil
}

// readMetadataLog returns the metadata after the last batch of a log, committed or not. For a truncated log it returns both
// the remaining metadata and an error.
func (v *View) readMetadataLog(d *Dir) (*metadata.Image, error) {
	c, err := metalog.ReadCopy(metalog.Options{FS: v.fs, Dir: d.Path, NodeID: d.meta.NodeID, ClusterID: v.clusterID, Logger: v.logger, Now: time.Now})
	switch {
	case err != nil:
		return nil, err
	case len(c.Inspection.EndOffsets) > 0:
		sign := c.Inspection.EndOffsets[0]
		return c.Image, fmt.Errorf("it ends at offset %d, but another file shows that it was longer (%s: %s)", c.Inspection.End, sign.Path, sign.Detail)
	case c.Image.Feature(metadata.MetadataVersion) == 0 && len(d.replicas) > 0 && d.meta.Version > 0:
		return nil, errors.New("it is empty, although the node has partitions")
	}
	return c.Image, nil
}
