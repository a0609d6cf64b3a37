package controller

import (
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/mirror/state"
	"github.com/gregor-kafka/gregor/internal/registry/progress"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// This file keeps what the metadata says about the schema registry true while a mirror copies _schemas.

// createSchemas creates the copy of _schemas. It first deletes the local topic, which must be unused or nil.
func (s *topicSync) createSchemas(t *state.SourceTopic, local *metadata.Topic) error {
	// The writes that the progress counts were those of another topic. The IDs that it has recorded stay reserved.
	w := progress.Of(s.img)
	records := progress.Reset(s.img, extension.RegistryProgress{HighestID: w.HighestID, HighestOtherID: w.HighestOtherID})
	if local != nil {
		if err := CheckDeletable(s.img, local.Name); err != nil {
			return err
		}
		records = append(records, &metadata.RemoveTopicRecord{TopicID: local.ID})
	}
	before := s.img
	after, _, err := before.Apply(records, before.Offset, before.Epoch)
	if err != nil {
		return err
	}
	s.img, s.records = after, append(s.records, records...)
	defer func() { s.img = before }()
	return s.create(t)
}

// forgetSchemas lets the registry start afresh after a mirror has deleted its copy of _schemas, unless the registry has ever
// written to that topic on this cluster.
func (d *mirrorDecision) forgetSchemas(deleted *metadata.Topic) {
	if deleted.Name == topic.Schemas && progress.Of(d.img).Sequence == 0 {
		d.records = append(d.records, progress.Reset(d.img, extension.RegistryProgress{})...)
	}
}

// recordSchemasFailover tells the registry that the source may have given out IDs which the promoted topic lacks.
func (d *mirrorDecision) recordSchemasFailover(t *metadata.Topic, promoted *state.Topic) {
	if t.Name == topic.Schemas && !promoted.Planned {
		cluster := state.ClusterOf(d.img)
		cluster.SchemasFailover = promoted.Epoch
		d.store(extension.MirrorClusterKey, cluster)
	}
}
