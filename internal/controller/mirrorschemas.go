package controller

import (
	"strconv"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file keeps what the metadata says about the schema registry true while a mirror copies _schemas.

// createSchemas creates the copy of _schemas. It first deletes the local topic, which must be unused or nil.
func (s *topicSync) createSchemas(t *mirrorstate.SourceTopic, local *metadata.Topic) error {
	// The writes that the progress counts were those of another topic. The IDs that it has recorded stay reserved.
	w := registrystate.Of(s.img)
	records := registrystate.Reset(s.img, extension.RegistryProgress{
		HighestID:      w.HighestID,
		HighestOtherID: w.HighestOtherID,
	})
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
	// create must see the image without the local topic, or it would reject the name.
	s.img = after
	s.records = append(s.records, records...)
	defer func() { s.img = before }()
	if err := s.create(t); err != nil {
		return err
	}
	s.addDurability(t.Configs)
	return nil
}

// prepareSchemas is called for a topic that is or becomes a copy. This cluster has acknowledged none of the writes in a
// copy of _schemas, but the IDs that it has recorded stay reserved.
func (d *mirrorDecision) prepareSchemas(name string) {
	if name != topic.Schemas {
		return
	}
	if w := registrystate.Of(d.img); w.Sequence > 0 {
		d.records = append(d.records,
			registrystate.Reset(d.img, extension.RegistryProgress{
				HighestID:      w.HighestID,
				HighestOtherID: w.HighestOtherID,
			})...)
	}
	d.addDurability(d.img.TopicConfigs(name))
}

// addDurability gives _schemas the configs with which the registry creates it and which a mirror does not copy, unless
// they are set. min.insync.replicas keeps its effective value, which raiseInternalMinISRs then raises once enough
// replicas are in sync.
func (d *mirrorDecision) addDurability(configs map[string]string) {
	if d.mirror.Backup != "" { // a restore has all configs
		return
	}
	wanted := [][2]string{{"flush.messages", "1"}, {uncleanElectionKey, "false"}}
	if registrystate.Enabled(d.img) {
		wanted = append(wanted, [2]string{minISRKey, strconv.Itoa(d.g.Topics(d.img)(topic.Schemas).MinISR)})
	}
	for _, c := range wanted {
		if configs[c[0]] == "" {
			d.setConfig(topic.Schemas, c[0], &c[1])
		}
	}
}

// saveRegistry stores in a drill what restoreRegistry needs.
func (d *mirrorDecision) saveRegistry(t *metadata.Topic, drill *mirrorstate.TopicDrill) {
	if t.Name == topic.Schemas {
		drill.Progress = registrystate.Of(d.img)
		drill.SchemasFailover = mirrorstate.ClusterOf(d.img).SchemasFailover
		drill.Progress.Sequence = 0
	}
}

// restoreRegistry forgets the writes of a drill, and the IDs that it has skipped or given out.
func (d *mirrorDecision) restoreRegistry(t *metadata.Topic, drill *mirrorstate.TopicDrill) {
	if t.Name == topic.Schemas {
		d.records = append(d.records, registrystate.Reset(d.img, drill.Progress)...)
		cluster := mirrorstate.ClusterOf(d.img)
		cluster.SchemasFailover = drill.SchemasFailover
		d.store(extension.MirrorClusterKey, cluster)
	}
}

// forgetSchemas lets the registry start afresh after a mirror has deleted its copy of _schemas, unless the registry has
// ever written to that topic on this cluster.
func (d *mirrorDecision) forgetSchemas(deleted *metadata.Topic) {
	if deleted.Name != topic.Schemas {
		return
	}
	// An adopted topic was a local one before, so the registry may have written to it then.
	if registrystate.Of(d.img).Sequence == 0 && !mirrorstate.TopicOf(d.img, deleted).Adopted {
		d.records = append(d.records, registrystate.Reset(d.img, extension.RegistryProgress{})...)
	}
}

// recordSchemasFailover tells the registry that the source may have given out IDs which the promoted topic lacks.
func (d *mirrorDecision) recordSchemasFailover(t *metadata.Topic, promoted *mirrorstate.Topic) {
	if t.Name == topic.Schemas && !promoted.Planned {
		cluster := mirrorstate.ClusterOf(d.img)
		cluster.SchemasFailover = promoted.Epoch
		d.store(extension.MirrorClusterKey, cluster)
	}
}
