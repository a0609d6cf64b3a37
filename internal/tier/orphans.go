package tier

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// An orphan is a partition that has segments in the catalog, although its topic is not in the metadata. That alone does
// not show a deletion: this broker's metadata may lag, or the cluster may have lost metadata. Its segments are deleted
// only if the deletion is recorded, or if the operator accepts their loss.
//
// The partition's last leader deletes at once. In case it is down, the other brokers take over one after the other
// while the catalog shows no progress. Two brokers that delete the same segment do no harm.
type orphan struct {
	deleted  atomic.Bool // the topic is known to be deleted
	accepted atomic.Bool // the operator has given the segments up
	active   atomic.Bool // this broker has taken over

	// Only the rounds use the following fields.
	checked   bool          // the metadata log has been searched
	seen      *catalog.View // in the last round
	unchanged time.Time     // since when the view is seen
}

// reason returns why the orphan's segments may be deleted.
func (o *orphan) reason() reason {
	switch {
	case o.deleted.Load():
		return topicDeleted
	case o.accepted.Load():
		return lossAccepted
	}
	return noReason
}

// TopicDeleted tells the Manager that the metadata has released the data of a deleted topic, which may be at the end
// of its grace period. Call it before the replicas are removed.
func (m *Manager) TopicDeleted(t *metadata.Topic) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.removed[t.ID] = time.Now()
	for i, state := range t.Partitions {
		id := remote.Partition{Topic: t.Name, TopicID: t.ID, Index: int32(i)}
		p := m.partitions[localID(id)]
		isTracked := p != nil && p.id == id // a topic of the same name has another ID
		if !isTracked || state.Leader != m.o.NodeID {
			continue // findOrphans leaves the first turn to the last leader
		}
		m.untrackLocked(p)
		p = m.orphanLocked(id)
		p.orphan.deleted.Store(true)
		p.orphan.active.Store(true)
		m.deletions.wake(p)
	}
}

func (m *Manager) orphanLocked(id remote.Partition) *partition {
	p := m.orphans[id]
	if p == nil {
		p = &partition{id: id, orphan: new(orphan), counters: m.countersLocked(id.Topic)}
		p.lead(m.ctx, -1)
		m.orphans[id] = p
	}
	return p
}

// findOrphans updates the orphans from the catalog's partitions, and wakes the deletions that are this broker's turn.
// complete is false if the catalog has not replayed all partitions.
func (m *Manager) findOrphans(views []*catalog.View, complete bool) {
	img := m.o.Cluster.Image()
	held := m.isHeld(hold.AnyTopic)
	grace := m.Settings().grace()

	m.mu.Lock()
	found, unchecked := m.trackOrphansLocked(img, views)
	if complete { // otherwise an orphan may only be missing because the catalog has not replayed it
		m.forgetOrphansLocked(found)
	}
	// If segments of a forgotten topic appear later, the metadata log is searched.
	maps.DeleteFunc(m.removed, func(_ uuid.UUID, at time.Time) bool {
		return time.Since(at) > grace && (complete || time.Since(at) > removedAgeMax)
	})
	m.mu.Unlock()

	m.searchMetadataLog(found, unchecked)
	if held {
		return
	}
	for p, v := range found {
		m.maybeTakeOver(img, p, v)
	}
}

// removedAgeMax is how long a deleted topic is remembered while the catalog has not replayed all partitions.
const removedAgeMax = 24 * time.Hour

// trackOrphansLocked returns the orphans among the catalog's partitions. It also returns the topics for whose deletion
// the metadata log must be searched.
func (m *Manager) trackOrphansLocked(
	img *metadata.Image, views []*catalog.View,
) (found map[*partition]*catalog.View, unchecked map[uuid.UUID]bool) {
	found = map[*partition]*catalog.View{}
	unchecked = map[uuid.UUID]bool{}
	for _, v := range views {
		id := v.Partition()
		if undeletestate.Holds(img, id.TopicID) {
			continue // the topic exists, or can still be undeleted
		}
		p := m.orphanLocked(id)
		found[p] = v
		_, sawDeletion := m.removed[id.TopicID]
		switch {
		case sawDeletion || lineage.Deleted(img, id.TopicID):
			p.orphan.deleted.Store(true)
		case !p.orphan.checked && !p.orphan.deleted.Load():
			unchecked[id.TopicID] = true
		}
	}
	return found, unchecked
}

// forgetOrphansLocked ends the work on the orphans that the catalog no longer has.
func (m *Manager) forgetOrphansLocked(found map[*partition]*catalog.View) {
	for id, p := range m.orphans {
		if found[p] != nil {
			continue
		}
		// TopicDeleted may have added the orphan after the round has read the catalog.
		t := p.tenure.Load()
		justBegun := p.orphan.active.Load() && time.Since(t.began) <= m.Settings().Interval
		if !justBegun {
			p.resign()
			delete(m.orphans, id)
		}
	}
}

// maybeTakeOver wakes the deletion of an orphan if it is this broker's turn. v is the orphan's current view.
func (m *Manager) maybeTakeOver(img *metadata.Image, p *partition, v *catalog.View) {
	o := p.orphan
	t := p.tenure.Load()
	if t == nil {
		return
	}
	if m.accepts(lossOfTopic, p.id.TopicID, t.began) {
		o.accepted.Store(true)
		o.active.Store(true)
	}
	if v != o.seen { // another view shows progress, so the wait begins again
		o.seen = v
		o.unchanged = time.Now()
	}
	if o.active.Load() || time.Since(o.unchanged) >= m.Settings().rounds(1+2*m.rank(img, p.id)) {
		o.active.Store(true)
		m.deletions.wake(p)
	}
}

// searchMetadataLog looks for the deletion of topics, once for each orphan. A later deletion reaches TopicDeleted.
func (m *Manager) searchMetadataLog(found map[*partition]*catalog.View, topics map[uuid.UUID]bool) {
	if len(topics) == 0 {
		return
	}
	removed, err := m.o.Cluster.RemovedTopics(topics)
	if err != nil {
		if suppressed, ok := m.dropReports.allow(); ok {
			m.o.Logger.Warn("cannot search the metadata log for deleted topics that have remote segments",
				"err", err, "suppressed", suppressed)
		}
		return // the orphans stay unchecked, so the next round searches again
	}
	for p := range found {
		if topics[p.id.TopicID] {
			p.orphan.checked = true
		}
		if removed[p.id.TopicID] {
			p.orphan.deleted.Store(true)
		}
	}
}

// rank returns how many brokers take over an orphan before this one. The order differs between partitions.
func (m *Manager) rank(img *metadata.Image, p remote.Partition) int {
	var ids []int32
	for _, b := range img.Brokers() {
		if !b.Fenced {
			ids = append(ids, b.ID)
		}
	}
	slices.Sort(ids)
	own := slices.Index(ids, m.o.NodeID)
	if own < 0 {
		return len(ids)
	}
	return int((crc32.ChecksumIEEE(p.TopicID[:]) + uint32(p.Index) + uint32(own)) % uint32(len(ids)))
}

// deleteOrphan is the deletion job of an orphan. Unless the topic is known to be deleted, it only completes the
// deletions that have started.
func (m *Manager) deleteOrphan(p *partition) error {
	t := p.tenure.Load()
	if t == nil {
		return nil
	}
	if undeletestate.IsDeleted(m.o.Cluster.Image(), p.id.TopicID) {
		return nil // an undelete needs the segments until the grace period ends
	}
	view, err := m.o.Catalog.Partition(p.id)
	if err != nil {
		return err
	}
	why := p.orphan.reason()
	rules := &policy{
		dropAll:         why,
		frozen:          why == noReason,
		leaderEpoch:     math.MaxInt32, // an orphan has no later leader
		abandonedBefore: m.o.Now().Add(-m.Settings().grace()).UnixMilli(),
	}
	if why != noReason {
		if err := m.startAllDeletions(p, t, view, why); err != nil {
			return err
		}
		if view, err = m.o.Catalog.Partition(p.id); err != nil {
			return err
		}
	}
	batch := firstDue(view, rules)
	err = m.deleteSegments(p, t, batch, func() bool { return t.ctx.Err() == nil })
	if err == nil && len(batch) == deleteBatch {
		m.deletions.wake(p)
	}
	return err
}

// startAllDeletions records the deletion of all finished segments of an orphan. These records keep the deletion known
// if the store is down for longer than the metadata log is retained.
func (m *Manager) startAllDeletions(p *partition, t *tenure, view *catalog.View, why reason) error {
	if invariant.Enabled() {
		invariant.Assert(p.checkAllMayGo())
	}
	if finished, _ := view.Finished(); finished > 0 {
		m.o.Logger.Info("deleting all remote segments", "partition", p.id, "count", finished, "reason", why)
	}
	for seg := range view.All() {
		if seg.State != remote.CopyFinished {
			continue
		}
		if err := m.transition(t.ctx, &seg, remote.DeleteStarted); err != nil {
			if t.ctx.Err() == nil {
				m.report(p, t, deleting, err)
			}
			return err
		}
	}
	return nil
}

// checkAllMayGo checks that a partition is an orphan whose deletion is recorded or whose loss is accepted.
func (p *partition) checkAllMayGo() error {
	switch {
	case p.orphan == nil || p.replica != nil:
		return fmt.Errorf("all remote segments of %v would be deleted, but it is no orphan", p.id)
	case p.orphan.reason() == noReason:
		return fmt.Errorf("all remote segments of %v would be deleted only because its topic is unknown", p.id)
	}
	return nil
}

// orphanProblems reports the remote segments that are kept although their topic is not in the metadata.
func (m *Manager) orphanProblems(partitions []*partition) []problem.Problem {
	var r lossReport
	for _, p := range partitions {
		t := p.tenure.Load()
		unexplained := p.orphan != nil && p.orphan.reason() == noReason
		if !unexplained || t == nil || time.Since(t.began) < m.Settings().rounds(2) {
			continue // this broker's metadata may only lag
		}
		detail := fmt.Sprintf("topic %s with ID %v is not in the metadata, which does not record its deletion",
			p.id.Topic, p.id.TopicID)
		r.add(p, t.began, detail)
	}
	return r.problems(problem.TierUnknownTopic, "remote segments of an unknown topic are kept",
		"if metadata was lost, copy the topic with `gregor tier restore --to`; delete the objects with", lossOfTopic)
}
