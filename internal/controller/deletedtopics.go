package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// This file decides when the data of a deleted topic goes. See docs/decisions/0059-undelete.md.

const (
	// deletedTopicsMax limits the list of deleted topics. The oldest ones make room for new ones.
	deletedTopicsMax = 10_000
	// deletedBytesMax limits what one request stores about its deleted topics, so that its records fit into a batch.
	deletedBytesMax = 4 << 20
	// deletedACLBytesMax is a separate limit for their ACLs, so that those never cost a topic its grace period.
	deletedACLBytesMax = 1 << 20
)

// CheckDeletable returns an error if a topic's config or a drill protects it from deletion.
func CheckDeletable(img *metadata.Image, name string) error {
	if !topicSets(img, name, undeletion.ProtectionKey) {
		return checkNotDrilled(img, img.Topic(name), PolicyViolation, "delete the topic")
	}
	return reject(PolicyViolation, "topic %s is protected from deletion; to delete it, first remove its config %s",
		name, undeletion.ProtectionKey)
}

// checkRemovedTopics returns an error unless each topic that a decision removes exists, is removed once, and is not
// protected from deletion. That holds for clients, mirrors, drills and the sweep of probe topics alike.
func checkRemovedTopics(img *metadata.Image, records []metadata.Record) error {
	removed := map[uuid.UUID]bool{}
	for _, record := range records {
		r, ok := record.(*metadata.RemoveTopicRecord)
		if !ok {
			continue
		}
		t := img.TopicByID(r.TopicID)
		if t == nil || removed[r.TopicID] {
			return fmt.Errorf("a decision removes topic ID %s, which does not exist or is already removed", r.TopicID)
		}
		removed[r.TopicID] = true
		if err := CheckDeletable(img, t.Name); err != nil {
			return fmt.Errorf("a decision removes topic %s: %w", t.Name, err)
		}
	}
	return nil
}

// mayHaveRemoteSegments reports whether a topic is tiered, or may not have finished deleting its remote segments.
func mayHaveRemoteSegments(img *metadata.Image, name string) bool {
	return topicSets(img, name, tieredKey) || topicSets(img, name, "remote.log.delete.on.disable")
}

// mayUndelete reports whether a topic could be undeleted. The records of internal topics and of a mirror's copies
// depend on other state, which does not wait for the grace period.
func mayUndelete(img *metadata.Image, t *metadata.Topic) bool {
	return topic.IsRegular(t.Name) && !isProbeTopic(img, t) && !mirrorstate.TopicOf(img, t).ReadOnly()
}

// A release collects the records that let the brokers delete the data of topics.
type release struct {
	img     *metadata.Image
	records []metadata.Record
	tiered  []uuid.UUID
}

// deleted releases a topic that is deleted without a grace period.
func (r *release) deleted(t *metadata.Topic) { r.add(t.ID, mayHaveRemoteSegments(r.img, t.Name)) }

// listed ends the grace period of a topic.
func (r *release) listed(t *undeletestate.Topic) {
	r.records = append(r.records, undeletestate.Remove(r.img, t)...)
	r.add(t.ID, t.Tiered)
}

func (r *release) add(id uuid.UUID, tiered bool) {
	r.records = append(r.records, undeletestate.RemoveUndeleted(r.img, id)...)
	if tiered {
		r.tiered = append(r.tiered, id)
	}
}

// finish returns the records. used is the number of the decision's other records.
func (r *release) finish(used int) []metadata.Record {
	return append(r.records, lineage.RecordDeletions(r.img, r.tiered, recordsMax-used-len(r.records))...)
}

// beginGracePeriods returns the records that follow the RemoveTopicRecords of a request, which has used records so far.
func beginGracePeriods(img *metadata.Image, deleted []*metadata.Topic, g *decisionContext, used int) []metadata.Record {
	r := release{img: img}
	repair := loadRepairState(img)
	kept := 0
	size := 0
	partitions := 0
	access := newAccessStore(img, deleted)
	for _, t := range deleted {
		grace, err := undeletestate.Grace(img, img.TopicConfigs(t.Name))
		partitions += len(t.Partitions)
		qualifies := err == nil && mayUndelete(img, t)
		// The entry would use disk space that the metadata log lacks. The deletion must still succeed, because it frees
		// space.
		if !qualifies || kept == deletedTopicsMax || g.checkRoom(t.Name, partitions) != nil {
			r.deleted(t)
			continue
		}
		details := detailsOf(img, t)
		repair.endMovesIn(details, img, t.ID)
		var accessSize int
		details.Access, accessSize = access.of(t.Name)
		records, n := undeletestate.Store(undeletestate.Topic{
			ID:         t.ID,
			Name:       t.Name,
			Partitions: len(t.Partitions),
			Tiered:     mayHaveRemoteSegments(img, t.Name),
			Deletion:   g.nextOffset,
			Deleted:    g.now.UnixMilli(),
			Expires:    g.now.Add(grace).UnixMilli(),
		}, details)
		n -= accessSize
		if size+n > deletedBytesMax {
			// The records of the request must fit into one batch.
			r.deleted(t)
			continue
		}
		r.records = append(r.records, records...)
		kept++
		size += n
	}
	if len(img.Configs(undeletestate.Resource))/2+kept > deletedTopicsMax { // each topic has at least two keys
		// The oldest topics make room for the new ones.
		listed := undeletestate.Topics(img)
		for _, t := range listed[:max(len(listed)+kept-deletedTopicsMax, 0)] {
			r.listed(t)
		}
	}
	return r.finish(used)
}

// An accessStore has the ACLs for the topics that one request deletes.
type accessStore struct {
	acls *acl.Index
	size int // of what it has returned

	clusterHasACLs bool
}

// newAccessStore indexes only the ACLs that apply to the topics, because the others can take a good part of the memory.
func newAccessStore(img *metadata.Image, topics []*metadata.Topic) *accessStore {
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	slices.Sort(names)
	var list []acl.Binding
	for r := range img.ACLs() {
		b := BindingOf(r)
		i, isNamed := slices.BinarySearch(names, b.Name)
		isPrefix := b.Kind == acl.Prefixed && i < len(names) && strings.HasPrefix(names[i], b.Name)
		if b.Type == acl.Topic && (isNamed || isPrefix || b.CoversAllTopics()) {
			list = append(list, b)
		}
	}
	return &accessStore{acls: acl.IndexOf(list), clusterHasACLs: img.NumACLs() > 0}
}

// of returns the value of undeletestate.Details.Access, and the bytes that count towards deletedACLBytesMax.
func (s *accessStore) of(name string) (_ *undeletestate.Access, size int) {
	if !s.clusterHasACLs {
		return nil, 0
	}
	a := undeletestate.AccessOf(s.acls.OfTopic(name))
	text, _ := json.Marshal(a) // its types cannot fail
	if s.size+len(text) > deletedACLBytesMax {
		return &undeletestate.Access{Omitted: true}, 0
	}
	s.size += len(text)
	return a, len(text)
}

func detailsOf(img *metadata.Image, t *metadata.Topic) *undeletestate.Details {
	d := &undeletestate.Details{Configs: img.TopicConfigs(t.Name), Defaulted: img.DefaultedKeys(topicResource(t.Name))}
	for _, p := range t.Partitions {
		complete, lastLeader := standingOf(p)
		stored := undeletestate.Partition{
			Replicas:       p.Replicas,
			Adding:         p.AddingReplicas,
			Removing:       p.RemovingReplicas,
			Complete:       complete,
			LeaderEpoch:    p.LeaderEpoch,
			PartitionEpoch: p.PartitionEpoch,
			CleanEpochs:    p.CleanEpochs,
			Added:          p.Added,
		}
		if len(complete) == 0 {
			// No replica is known to be complete, so an undelete has to compare the logs.
			stored.Complete = lastLeader
			stored.Unverified = true
		}
		d.Partitions = append(d.Partitions, stored)
	}
	return d
}

// releaseID returns the records that end the grace period of a topic ID, because a mirror creates a new topic with it.
func releaseID(img *metadata.Image, id uuid.UUID) []metadata.Record {
	records := undeletestate.RemoveUndeleted(img, id)
	if t := undeletestate.TopicOf(img, id); t != nil {
		records = append(records, undeletestate.Remove(img, t)...)
	}
	return records
}

// ChangeDeleted changes the list of deleted topics. A rejection is part of the result, so an error means that the
// outcome is unknown.
func (c *Controller) ChangeDeleted(ctx context.Context, change undeletestate.Change) (undeletestate.Result, error) {
	return c.decide(ctx, change.ValidateOnly,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, undeletestate.Result, error) {
			records, result, err := changeDeleted(img, &change, &g)
			if err != nil {
				return nil, undeletestate.Result{Error: err.Error(), Offset: img.Offset}, nil
			}
			result.Offset = img.Offset
			if len(records) > 0 && !change.ValidateOnly {
				result.Offset = g.nextOffset + int64(len(records)) - 1
			}
			return records, result, nil
		})
}

func changeDeleted(
	img *metadata.Image, c *undeletestate.Change, g *decisionContext,
) (_ []metadata.Record, result undeletestate.Result, _ error) {
	r := release{img: img}
	t := undeletestate.TopicOf(img, c.ID)
	switch {
	case c.Kind == undeletestate.Sync:
		// The caller only needs the offset in the result.
	case c.Kind == undeletestate.Expire && !g.trustsClock():
		// The broker repeats its request. A short disk still ends a grace period, with Purge.
	case c.Kind == undeletestate.Expire:
		for _, t := range undeletestate.Topics(img) {
			// The limit keeps the batch small. The remaining topics expire with a later call.
			if t.Expires <= g.now.UnixMilli() && len(r.records) < recordsMax/4 {
				r.listed(t)
			}
		}
		r.records = append(r.records, expireHidden(img, g.now)...)
	case concernsRecords(c.Kind):
		records, err := changeHidden(img, c, g)
		return records, result, err
	case !slices.Contains(
		[]undeletestate.Kind{undeletestate.Purge, undeletestate.Undelete, undeletestate.EndTransaction},
		c.Kind,
	):
		return nil, result, fmt.Errorf("the active controller does not know the change %.40q of a deleted topic; upgrade it",
			c.Kind)
	case t == nil || t.Deletion != c.Deletion:
		// A late request must not purge or undelete a later deletion of the same topic ID.
		result.Unlisted = true
	case c.Kind == undeletestate.Purge:
		r.listed(t)
	case c.Kind == undeletestate.Undelete:
		records, undeleted, err := undeleteTopic(img, t, c, g)
		return records, undeletestate.Result{Undeleted: undeleted}, err
	default:
		if outcomes := undeletestate.OutcomesOf(img, t.ID); outcomes.Wants(c.ProducerID) {
			outcomes.Add(c.ProducerID, c.Committed)
			r.records = append(r.records, undeletestate.Record(undeletestate.OutcomesKey(t.ID), outcomes))
		}
	}
	return r.finish(0), result, nil
}
