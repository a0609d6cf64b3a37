package controller

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// ChangeMirror changes a mirror, its topics or its partitions. A rejection is part of the result, so an error means
// that the outcome is unknown.
func (c *Controller) ChangeMirror(ctx context.Context, change mirrorstate.Change) (mirrorstate.Result, error) {
	return c.decide(ctx, change.ValidateOnly,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, mirrorstate.Result, error) {
			d := mirrorDecision{
				img:      img,
				g:        &g,
				name:     change.Mirror,
				mirror:   mirrorstate.MirrorOf(img, change.Mirror),
				rejected: map[int]string{},
			}
			d.deletesTopics = c.opts.DeletesTopics
			err := d.decide(&change)
			if err != nil {
				return nil, mirrorstate.Result{Error: err.Error(), Offset: img.Offset}, nil
			}
			result := mirrorstate.Result{Rejected: d.rejected, Offset: img.Offset}
			if len(d.records) > 0 && !change.ValidateOnly {
				result.Offset = g.nextOffset + int64(len(d.records)) - 1
			}
			return d.records, result, nil
		})
}

// A mirrorDecision collects the records for one mirrorstate.Change.
type mirrorDecision struct {
	img    *metadata.Image
	g      *decisionContext
	name   string
	mirror *mirrorstate.Mirror // nil if it does not exist

	deletesTopics bool // delete.topic.enable

	records  []metadata.Record
	rejected map[int]string
}

func (d *mirrorDecision) decide(c *mirrorstate.Change) error {
	// Created keeps a late change from applying to a new mirror with the same name.
	exists := d.mirror != nil && d.mirror.Created == c.Created
	closes := c.Promote != nil && c.Promote.Close
	endsMirror := c.Delete != nil || closes
	switch {
	case c.Create != nil && exists:
		return nil // a retry
	case c.Delete != nil && d.mirror == nil:
		return nil // a retry
	case c.Create != nil:
		return d.create(c.Create)
	case !exists:
		return fmt.Errorf("mirror %.80q does not exist", d.name)
	case c.Drill != nil:
		return d.changeDrill(c.Drill)
	case d.mirror.Drill != nil && endsMirror:
		// The end of the drill needs the mirror to turn its topics into copies again.
		return mirrorstate.DrillError(d.name)
	case c.Alter != nil:
		return d.alter(c.Alter)
	case c.Pause != nil:
		d.mirror.Paused = *c.Pause
		d.store(mirrorstate.MirrorKey(d.name), d.mirror)
	case c.Delete != nil:
		return d.delete(c.Delete.Topics)
	case c.Promote != nil:
		return d.promote(c.Promote)
	case c.Sync != nil:
		return d.sync(c.Sync, c.Adopt)
	case c.Absences != nil:
		d.followAbsences(c.Absences)
	case c.Access != nil:
		return d.changeAccess(c.Access)
	case c.Partitions != nil:
		d.changePartitions(c.Partitions)
	default:
		return fmt.Errorf("the active controller does not know this change of mirror %s; upgrade it", d.name)
	}
	return nil
}

// store adds the record for a value, unless the image has it already. A nil value removes the key.
func (d *mirrorDecision) store(key string, value any) {
	d.records = appendMirrorRecord(d.records, d.img, key, value)
}

func appendMirrorRecord(records []metadata.Record, img *metadata.Image, key string, value any) []metadata.Record {
	r := mirrorstate.Record(key, value)
	stored := img.Configs(mirrorstate.Resource)[key]
	alreadyRemoved := r.Value == nil && stored == ""
	alreadyStored := r.Value != nil && *r.Value == stored
	if alreadyRemoved || alreadyStored {
		return records
	}
	return append(records, r)
}

// storeMirror validates and stores d.mirror.
func (d *mirrorDecision) storeMirror() error {
	if err := d.mirror.Check(); err != nil {
		return err
	}
	if size := len(*mirrorstate.Record("", d.mirror).Value); size > mirrorstate.ValueMax {
		return fmt.Errorf("the mirror's settings have %d bytes, and at most %d can be stored; refer to files for certificates",
			size, mirrorstate.ValueMax)
	}
	d.store(mirrorstate.MirrorKey(d.name), d.mirror)
	return nil
}

// A new mirror skips at least skippedIDsMin producer IDs, and a random number below skippedIDsRange more, unless the
// next one is above skippedIDsEnd. The source has probably used the low IDs, and may be a copy of this cluster.
const (
	skippedIDsMin    = 1 << 40
	skippedIDsRange  = 1 << 50
	skippedIDsEnd    = 1 << 61
	skippedRangesMax = 500 // keeps mirrorstate.Cluster below mirrorstate.ValueMax
)

func (d *mirrorDecision) create(m *mirrorstate.Mirror) error {
	if err := mirroring.CheckName(d.name); err != nil {
		return err
	}
	if d.mirror != nil {
		return fmt.Errorf("mirror %s already exists", d.name)
	}
	if err := mirrorstate.CheckBrokers(d.img); err != nil {
		return err
	}
	d.mirror = m
	if first := d.img.NextProducerID; first < skippedIDsEnd {
		// Copied batches keep their producer IDs, so this cluster must not issue the same ones.
		next := first + skippedIDsMin + rand.New(d.g.source()).Int64N(skippedIDsRange)
		cluster := mirrorstate.ClusterOf(d.img)
		cluster.SkippedIDs = append(cluster.SkippedIDs, [2]int64{first, next})
		if len(cluster.SkippedIDs) > skippedRangesMax { // a forgotten range only costs markers at a promotion
			cluster.SkippedIDs = slices.Delete(cluster.SkippedIDs, 1, 2)
		}
		d.store(extension.MirrorClusterKey, cluster)
		d.records = append(d.records, &metadata.ProducerIdsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: next})
	}
	return d.storeMirror()
}

func (d *mirrorDecision) alter(definition *mirroring.Definition) error {
	togglesDelay := (definition.DelayMs == nil) != (d.mirror.DelayMs == nil)
	changesRetention := definition.LocalRetention != d.mirror.LocalRetention || togglesDelay
	if d.mirror.Drill != nil && changesRetention {
		return mirrorstate.DrillError(d.name)
	}
	d.mirror.Definition = *definition
	for t, s := range mirrorstate.Topics(d.img) {
		if s.Mirror == d.name && s.ReadOnly() && !s.InDrill() {
			s.LocalRetention = d.mirror.Policy(mirrorstate.OverridesOf(d.img, t)).LocalRetention
			d.store(mirrorstate.TopicKey(t.ID), s)
		}
	}
	return d.storeMirror()
}

func (d *mirrorDecision) delete(withTopics bool) error {
	var promoted, readOnly []*metadata.Topic
	for t, s := range mirrorstate.Topics(d.img) {
		if s.Mirror == d.name && !s.ReadOnly() {
			promoted = append(promoted, t)
		}
		if s.Mirror == d.name && s.ReadOnly() {
			readOnly = append(readOnly, t)
		}
	}
	if len(readOnly) > 0 && !withTopics {
		// Without their mirror, these topics could neither follow the source nor be promoted.
		return fmt.Errorf("%d topics of mirror %s are not promoted, the first is %s; keep them with gregor mirror promote or failover, or delete them with --delete-topics",
			len(readOnly), d.name, readOnly[0].Name)
	}
	if len(readOnly) > 0 && !d.deletesTopics {
		return errors.New("the mirror's topics cannot be deleted, because delete.topic.enable is false")
	}
	d.store(mirrorstate.MirrorKey(d.name), nil)
	d.forgetQuotas()
	for _, t := range promoted {
		d.records = forgetMirrored(d.records, d.img, t)
	}
	for _, t := range readOnly {
		if err := CheckDeletable(d.img, t.Name); err != nil {
			return err
		}
	}
	d.deleteCopies(readOnly)
	return nil
}

func (d *mirrorDecision) deleteCopies(topics []*metadata.Topic) {
	for _, t := range topics {
		d.records = append(removeTopic(d.records, d.img, t), releaseID(d.img, t.ID)...)
		d.forgetSchemas(t)
	}
	d.records = rememberEpochs(d.records, d.img, topics)
}

// followAbsences records which topics the source has deleted, and deletes the copies of those that it still lacks after
// the delay.
func (d *mirrorDecision) followAbsences(absences []mirrorstate.Absence) {
	var due []*metadata.Topic
	oldest := mirrorstate.OldestPresent(d.img, d.name)
	for i, a := range absences {
		t, s := d.ownTopic(a.TopicID)
		followsSource := s != nil && s.State == mirroring.Mirroring && !d.mirror.Paused
		switch {
		case !followsSource:
			// A promoted topic or a paused mirror does not follow the source's deletions.
		case slices.Contains(due, t):
			// The topic is listed twice, and can be removed only once.
		case a.Returned:
			s.Gone = 0
			d.store(mirrorstate.TopicKey(t.ID), s)
		case s.Gone == 0:
			// The first report only starts the delay.
			s.Gone = d.g.now.UnixMilli()
			d.store(mirrorstate.TopicKey(t.ID), s)
		case !d.g.trustsClock() || !mirrorstate.PolicyOf(d.img, t).Due(s.Gone, d.g.now) || mirrorstate.WhyKept(d.img, t, oldest) != nil:
			// The copy may be the last one, so an operator gets the delay to notice a mistake at the source. WhyKept
			// has the reasons to keep it longer.
		case !d.deletesTopics || CheckDeletable(d.img, t.Name) != nil:
			d.rejected[i] = "this cluster protects it from deletion"
		default:
			due = append(due, t)
		}
	}
	d.deleteCopies(due)
}

// removeTopic adds the records that delete a topic and all that mirrors have stored about it.
func removeTopic(records []metadata.Record, img *metadata.Image, t *metadata.Topic) []metadata.Record {
	records = appendMirrorRecord(forgetMirrored(records, img, t), img, mirrorstate.OverridesKey(t.ID), nil)
	return append(records, &metadata.RemoveTopicRecord{TopicID: t.ID})
}

// forgetMirrored adds the records that remove a topic from its mirror, if it has one.
func forgetMirrored(records []metadata.Record, img *metadata.Image, t *metadata.Topic) []metadata.Record {
	if mirrorstate.TopicOf(img, t) == nil {
		return records
	}
	return appendMirrorRecord(forgetPartitions(records, img, t), img, mirrorstate.TopicKey(t.ID), nil)
}

func forgetPartitions(records []metadata.Record, img *metadata.Image, t *metadata.Topic) []metadata.Record {
	for n := range t.Partitions {
		records = appendMirrorRecord(records, img, mirrorstate.PartitionKey(t.ID, int32(n)), nil)
	}
	return records
}

// rememberEpochs adds the record that stores the highest epochs of deleted topics, if a mirror may have created them.
func rememberEpochs(records []metadata.Record, img *metadata.Image, deleted []*metadata.Topic) []metadata.Record {
	if !mirrorstate.Used(img) {
		return records
	}
	cluster := mirrorstate.ClusterOf(img)
	for _, t := range deleted {
		for _, p := range t.Partitions {
			// A mirror can create the topic again with the same ID, and a broker that has missed the deletion must then
			// see higher epochs. A topic that a mirror has created starts at EpochMargin or above.
			if p.LeaderEpoch >= metadata.EpochMargin {
				cluster.LeaderEpoch = max(cluster.LeaderEpoch, p.LeaderEpoch+1)
				cluster.PartitionEpoch = max(cluster.PartitionEpoch, p.PartitionEpoch+1)
			}
		}
	}
	return appendMirrorRecord(records, img, extension.MirrorClusterKey, cluster)
}

// checkNotMirrored rejects an operation on a topic that is a read-only copy, or will be one again.
func checkNotMirrored(img *metadata.Image, t *metadata.Topic, kind Kind, operation string) error {
	if s := mirrorstate.TopicOf(img, t); s.ReadOnly() {
		return reject(kind, "cannot %s: topic %s is a read-only copy in mirror %s until it is promoted",
			operation, t.Name, s.Mirror)
	}
	return checkNotDrilled(img, t, kind, operation)
}

// checkMirrorTiering rejects tiered storage for a mirrored topic. See docs/decisions/0058-mirroring.md.
func checkMirrorTiering(img *metadata.Image, name string, configs map[string]string) error {
	if !strings.EqualFold(strings.TrimSpace(configs[tieredKey]), "true") {
		return nil
	}
	return checkNotMirrored(img, img.Topic(name), InvalidConfig, "enable tiered storage")
}

const tieredKey = "remote.storage.enable"

// checkNotSelected rejects the automatic creation of a topic that a mirror would copy, because the two would conflict.
func checkNotSelected(img *metadata.Image, t *NewTopic) error {
	// A topic that is created during a drill belongs to the drill. See joinDrill.
	if t.ByClient || !mirrorstate.Used(img) || mirrorstate.DrillCovering(img, t.Name) != "" {
		return nil
	}
	if t.Name == topic.Schemas { // a copy replaces it until the registry has used it; see mirrorstate.IsUnusedSchemas
		return nil
	}
	if name := mirrorstate.Selecting(img, t.Name); name != "" {
		return reject(PolicyViolation,
			"topic %s is not created automatically, because mirror %s selects it; create it at the source, or exclude it from the mirror",
			t.Name, name)
	}
	return nil
}

// checkMirrorSupport rejects a broker that would accept writes to mirrored topics.
func checkMirrorSupport(img *metadata.Image, r Registration) error {
	if err := checkDrillSupport(img, r); err != nil || mirrorstate.Supports(r.Features) {
		return err
	}
	for t, s := range mirrorstate.Topics(img) {
		if s.ReadOnly() {
			return reject(UnsupportedVersion,
				"broker %d runs Apache Kafka or an earlier gregor release, which would accept writes to the mirrored topic %s; upgrade it, or promote mirror %s first",
				r.ID, t.Name, s.Mirror)
		}
	}
	return nil
}
