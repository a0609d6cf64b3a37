package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// This file has the steps of a drill. See mirrorstate.Drill.

func (d *mirrorDecision) changeDrill(c *mirrorstate.DrillChange) error {
	drill := d.mirror.Drill
	switch {
	case c.Begin && drill == nil:
		return d.beginDrill(c.Drill)
	case drill == nil && (c.End || c.Keep):
		return nil // a retry
	case drill == nil || drill.Since != c.Drill.Since:
		// A late step must not apply to the next drill.
		return fmt.Errorf("another command has begun or ended a drill of mirror %s", d.name)
	case c.End:
		d.endDrill()
	case c.Restore != nil:
		d.eachTopic(c.Restore, d.restoreCopy)
	case drill.Ending:
		// The remaining steps would keep or accept writes that the leaders are already discarding.
		return fmt.Errorf("the drill of mirror %s is ending; wait for that with gregor mirror drill %[1]s --end --execute",
			d.name)
	case c.Keep:
		d.closeDrill(true)
	case c.Save != nil:
		return d.saveOffsets(c.Save)
	case c.Promote != nil:
		d.eachTopic(c.Promote, d.promoteForDrill)
	}
	return nil
}

func (d *mirrorDecision) beginDrill(drill mirrorstate.Drill) error {
	if d.mirror.Closed {
		return fmt.Errorf("mirror %s is promoted", d.name)
	}
	for _, b := range d.img.Brokers() {
		if !mirrorstate.SupportsDrills(b.Features) {
			return fmt.Errorf("broker %d runs a release that cannot undo a drill; upgrade or unregister it", b.ID)
		}
	}
	d.mirror.Drill = &drill
	return d.storeMirror()
}

// isFull reports whether a step must leave the remaining topics to its repetition.
func (d *mirrorDecision) isFull() bool { return len(d.records) >= recordsMax/4 }

// eachTopic calls f for the named topics of the mirror, until the batch is full.
func (d *mirrorDecision) eachTopic(names []string, f func(*metadata.Topic, *mirrorstate.Topic)) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		t := d.img.Topic(name)
		if s := mirrorstate.TopicOf(d.img, t); s != nil && s.Mirror == d.name && !d.isFull() {
			f(t, s)
		}
	}
}

func (d *mirrorDecision) saveOffsets(list []mirrorstate.SavedOffsets) error {
	for _, saved := range list {
		if len(*mirrorstate.Record("", saved).Value) > mirrorstate.ValueMax {
			return fmt.Errorf("an offset of group %.255q in topic %s is too large to be saved",
				saved.Group, saved.Topic)
		}
		// Once the topic is in the drill, the drill's clients may have committed these offsets.
		if !mirrorstate.TopicOf(d.img, d.img.Topic(saved.Topic)).InDrill() {
			d.store(saved.Key(), saved)
		}
	}
	return nil
}

func (d *mirrorDecision) promoteForDrill(t *metadata.Topic, s *mirrorstate.Topic) {
	if s.State != mirroring.Mirroring {
		// This is a retry, or the topic was promoted for good and must not be truncated when the drill ends.
		return
	}
	s.Drill = &mirrorstate.TopicDrill{Configs: maps.Clone(d.img.TopicConfigs(t.Name))}
	maps.DeleteFunc(s.Drill.Configs, func(key, _ string) bool {
		return !slices.Contains(mirrorstate.ConfigKeys(), key)
	})
	d.saveRegistry(t, s.Drill)
	d.promoteTopic(t, s, false)
}

// endDrill makes the drill's topics read-only. It removes the drill once all are copies again.
func (d *mirrorDecision) endDrill() {
	d.mirror.Drill.Ending = true
	d.store(mirrorstate.MirrorKey(d.name), d.mirror)
	restored := true
	for t, s := range mirrorstate.Topics(d.img) {
		if s.Mirror != d.name || !s.Restorable() {
			continue
		}
		restored = false
		if !s.Drill.Ending && !d.isFull() {
			s.State = mirroring.Promoting
			s.Drill.Ending = true
			d.store(mirrorstate.TopicKey(t.ID), s)
			d.restoreRegistry(t, s.Drill) // so that the truncation does not look like a loss
			d.advanceEpochs(t)
		}
	}
	if restored {
		d.closeDrill(false)
	}
}

// advanceEpochs ends the writes that are in progress, and makes consumers check their positions.
func (d *mirrorDecision) advanceEpochs(t *metadata.Topic) {
	for n, p := range t.Partitions {
		d.raiseEpoch(t, int32(n), p.LeaderEpoch+1)
	}
}

// restoreCopy lets a topic follow the source again, if no electable replica has records of the drill.
func (d *mirrorDecision) restoreCopy(t *metadata.Topic, s *mirrorstate.Topic) {
	partitions := make([]mirrorstate.Partition, len(t.Partitions))
	for n := range partitions {
		partitions[n] = mirrorstate.PartitionOf(d.img, t.ID, int32(n))
		if !s.EndsDrill() || !partitions[n].Discarded {
			// A replica with records of the drill could be elected, and would serve them as copied ones.
			return
		}
	}
	for n, p := range partitions {
		p.Aborted = nil
		p.PromotedAt = nil
		p.Markers = 0
		p.Discarded = false
		d.store(mirrorstate.PartitionKey(t.ID, int32(n)), p)
	}
	for _, key := range mirrorstate.ConfigKeys() {
		now, isSet := d.img.TopicConfigs(t.Name)[key]
		switch before, wasSet := s.Drill.Configs[key]; {
		case wasSet && (!isSet || now != before):
			d.setConfig(t.Name, key, &before)
		case isSet && !wasSet:
			d.setConfig(t.Name, key, nil)
		}
	}
	d.restoreRegistry(t, s.Drill)
	earlier := s.Undone
	s.Undone = mirrorstate.UndoneDrill{
		Began:      d.mirror.Drill.Since,
		Ended:      d.g.now.UnixMilli(),
		FirstEpoch: s.Epoch,
		Partitions: int32(len(t.Partitions)),
	}
	for _, p := range t.Partitions {
		s.Undone.EndEpoch = max(s.Undone.EndEpoch, p.LeaderEpoch+1)
	}
	if earlier.Distinct(s.Undone.EndEpoch) {
		s.Undone.FirstEpoch = earlier.FirstEpoch
	}
	s.State = mirroring.Mirroring
	s.Epoch = 0
	s.Drill = nil
	d.store(mirrorstate.TopicKey(t.ID), s)
	d.advanceEpochs(t)
}

func (d *mirrorDecision) setConfig(topic, key string, value *string) {
	d.records = append(d.records, &metadata.ConfigRecord{
		ResourceType: metadata.ResourceTopic,
		ResourceName: topic,
		Name:         key,
		Value:        value,
	})
}

// closeDrill removes all that is stored about the drill. Unless keep is set, it deletes the unprotected topics that
// were created during it.
func (d *mirrorDecision) closeDrill(keep bool) {
	var deleted []*metadata.Topic
	for t, s := range mirrorstate.Topics(d.img) {
		switch {
		case s.Mirror != d.name || !s.InDrill():
		case d.isFull():
			// The caller repeats the step for the remaining topics.
		case s.Restorable():
			// The copy stays promoted. Only keep gets here, because endDrill first restores all copies.
			s.Drill = nil
			s.Configs = nil
			s.Pending = nil
			d.store(mirrorstate.TopicKey(t.ID), s)
		case keep || !d.deletesTopics || CheckDeletable(d.img, t.Name) != nil:
			// A client has created the topic during the drill. It stays as an ordinary local topic.
			d.records = forgetMirrored(d.records, d.img, t)
		default:
			d.records = removeTopic(d.records, d.img, t)
			deleted = append(deleted, t)
		}
	}
	d.records = append(d.records, beginGracePeriods(d.img, deleted, d.g, len(d.records))...)
	for _, key := range slices.Sorted(maps.Keys(mirrorstate.Saved(d.img, d.name))) {
		if !d.isFull() {
			d.store(key, nil)
		}
	}
	// The drill is removed last, because its presence makes the caller repeat a step that did not fit into the batch.
	if !d.isFull() {
		d.mirror.Drill = nil
		d.store(mirrorstate.MirrorKey(d.name), d.mirror)
	}
}

// joinDrill returns the record that adds a new topic to the drill that covers it, if any.
func joinDrill(img *metadata.Image, name string, id uuid.UUID, g *decisionContext) []metadata.Record {
	mirror := mirrorstate.DrillCovering(img, name)
	if mirror == "" {
		return nil
	}
	s := mirrorstate.Topic{
		Mirror: mirror,
		State:  mirroring.Promoted,
		Since:  g.now.UnixMilli(),
		Drill:  &mirrorstate.TopicDrill{Created: true},
	}
	return []metadata.Record{mirrorstate.Record(mirrorstate.TopicKey(id), s)}
}

// checkNotDrilled rejects an operation that the end of a drill could not undo.
func checkNotDrilled(img *metadata.Image, t *metadata.Topic, kind Kind, operation string) error {
	if s := mirrorstate.TopicOf(img, t); s.Restorable() {
		return reject(kind, "cannot %s: topic %s is in a drill of mirror %s, which could not undo that",
			operation, t.Name, s.Mirror)
	}
	return nil
}

// checkDrillSupport rejects a broker that would delete records which a drill must keep.
func checkDrillSupport(img *metadata.Image, r Registration) error {
	for _, name := range mirrorstate.Names(img) {
		if mirrorstate.MirrorOf(img, name).Drill != nil && !mirrorstate.SupportsDrills(r.Features) {
			return reject(UnsupportedVersion,
				"broker %d cannot undo the drill of mirror %s; upgrade it, or end the drill first", r.ID, name)
		}
	}
	return nil
}
