package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

const (
	// deleteBatch is how many segments a partition deletes before the next partition has its turn.
	deleteBatch = 100
	// deleteFailuresMax ends a batch. One object that cannot be deleted does not keep the others.
	deleteFailuresMax = 3
	deleteTimeout     = time.Minute
)

// deleteDue is the job that deletes the segments that retention has made due.
func (m *Manager) deleteDue(p *partition) error {
	if m.o.Gate.Permits(owner.Destroy) != nil {
		return errWaiting
	}
	if p.orphan != nil {
		return m.deleteOrphan(p)
	}
	t, log := p.leading()
	if t == nil {
		return nil
	}
	if t.get().mismatch.skippable {
		err := m.skipGap(p, t, log)
		if err != nil && !errors.Is(err, errWaiting) && p.leads(t) {
			m.report(p, t, deleting, err)
		}
		return err
	}
	rules, view, err := m.policy(p, t, log)
	if err != nil {
		return err
	}
	batch := firstDue(view, rules)
	if len(batch) == 0 {
		return nil
	}
	// A replica with a lower log start offset could become the leader, and would offer the deleted records again.
	replicated, err := p.replica.AdvanceLogStart(t.epoch, rules.logStart)
	if err != nil {
		return err
	}
	if replicated < rules.logStart {
		return errWaiting
	}
	// A batch takes time, in which the leadership can end, or an operator can switch tiering on again.
	tieredAgain := func() bool { return rules.dropAll != noReason && log.Tiered() }
	stillAllowed := func() bool { return p.leads(t) && !tieredAgain() }
	if err := m.deleteSegments(p, t, batch, stillAllowed); err != nil {
		return err
	}
	if len(batch) == deleteBatch {
		m.deletions.wake(p) // more may be due
	} else {
		m.surveys.wake(p)
	}
	return nil
}

// heldAs returns the topic whose holds stop the partition's deletions. Lost metadata may explain an orphan under any
// name.
func (p *partition) heldAs() string {
	if p.orphan != nil {
		return hold.AnyTopic
	}
	return p.id.Topic
}

func (m *Manager) isHeld(topic string) bool {
	return m.o.Cluster.Holds().Stops(hold.DeleteRemote, topic)
}

// clockSuspect reports whether this broker may delete nothing because time has passed.
func (m *Manager) clockSuspect() bool {
	return m.o.Cluster.Holds().Stops(hold.TrustClock, hold.AnyTopic)
}

// A dueSegment is a segment that has a reason to be deleted.
type dueSegment struct {
	remote.Segment
	reason reason
}

// firstDue returns up to deleteBatch segments.
func firstDue(view *catalog.View, rules *policy) (batch []dueSegment) {
	for seg := range view.All() {
		why := rules.reasonToDelete(&seg)
		if why == noReason {
			continue
		}
		if invariant.Enabled() {
			invariant.Assert(rules.checkDeletion(new(seg))) // with a copy, seg stays off the heap in production
		}
		batch = append(batch, dueSegment{seg, why})
		if len(batch) == deleteBatch {
			break
		}
	}
	return batch
}

// deleteSegments deletes a batch in order. It calls allowed before each deletion, and reports the outcome.
func (m *Manager) deleteSegments(p *partition, t *tenure, batch []dueSegment, allowed func() bool) (err error) {
	deleted := map[reason]int{}
	failures := 0
	for i := 0; i < len(batch) && failures < deleteFailuresMax; i++ {
		seg := &batch[i].Segment
		// A hold can begin at any time, so each deletion needs its own permit.
		permit := m.o.Cluster.Holds().Permit(hold.DeleteRemote, p.heldAs())
		if !allowed() || permit.Check(hold.DeleteRemote) != nil {
			err = cmp.Or(err, errWaiting)
			break
		}
		// The upload may have finished since the batch was chosen.
		if seg.State == remote.CopyStarted && !m.isAbandoned(p, t, seg) {
			continue
		}
		m.count(p, func(c *Counters) { c.DeleteRequests.Add(1) })
		if failed := m.deleteSegment(t.ctx, permit, seg); failed != nil {
			m.count(p, func(c *Counters) { c.DeleteErrors.Add(1) })
			err = cmp.Or(err, failed)
			failures++
			if seg.State != remote.DeleteStarted { // skipping it could leave a gap in the remote log
				break
			}
			continue
		}
		deleted[batch[i].reason]++
		t.set(func(s *progress) {
			s.dueSegments = max(s.dueSegments-1, 0)
			s.dueBytes = max(s.dueBytes-seg.Size, 0)
		})
	}
	m.reportDeletions(p, t, deleted, err)
	return err
}

// reportDeletions logs the number of deleted segments for each reason, and records the outcome of their batch.
func (m *Manager) reportDeletions(p *partition, t *tenure, deleted map[reason]int, err error) {
	for why, count := range deleted {
		m.o.Logger.Info("remote segments deleted", "partition", p.id, "count", count, "reason", why)
	}
	switch {
	case err == nil:
		t.record(deleting, nil, m.o.Now())
	case errors.Is(err, errWaiting), errors.Is(err, owner.ErrFrozen):
		// The deletion was not allowed, which is no failure of it.
	case t.ctx.Err() == nil:
		m.report(p, t, deleting, err)
	}
}

// isAbandoned reports whether an upload is still unfinished, and is not the one that is running on this broker.
func (m *Manager) isAbandoned(p *partition, t *tenure, seg *remote.Segment) bool {
	if running := t.get().uploading; running != nil && running.ID == seg.ID {
		return false
	}
	view, err := m.o.Catalog.Partition(p.id)
	if err != nil {
		return false // an unknown state is no reason to delete
	}
	for other := range view.Unfinished() {
		if other.ID == seg.ID {
			return true
		}
	}
	return false
}

// deleteSegment removes a segment's objects between its two records. The Storage deletes only under its own prefix, so
// the objects of the cluster that this one was restored from stay.
func (m *Manager) deleteSegment(ctx context.Context, permit hold.Permit, seg *remote.Segment) error {
	if err := permit.Check(hold.DeleteRemote); err != nil {
		return err
	}
	if seg.State == remote.CopyStarted {
		if err := m.abortUpload(ctx, seg); err != nil {
			return err
		}
	}
	// With this record, any later leader completes the deletion if a crash interrupts it.
	if seg.State != remote.DeleteStarted {
		if err := m.transition(ctx, seg, remote.DeleteStarted); err != nil {
			return err
		}
	}
	limited, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	err := m.o.Gate.CheckDeletion(limited)
	if err == nil {
		if invariant.Enabled() {
			invariant.Assert(checkDeletionRecorded(seg))
		}
		err = m.o.Storage.Delete(limited, seg)
	}
	if err != nil {
		if ctx.Err() == nil { // the end of a tenure says nothing about the store
			m.monitor.suspect()
		}
		return err
	}
	// The catalog forgets the segment with this record, so objects that remained would never be deleted.
	return m.transition(ctx, seg, remote.DeleteFinished)
}

// checkDeletionRecorded checks that the catalog no longer offers a segment whose objects are about to be deleted.
func checkDeletionRecorded(seg *remote.Segment) error {
	if seg.State != remote.DeleteStarted {
		return fmt.Errorf("the objects of %v would be deleted in state %v", seg, seg.State)
	}
	return nil
}

// abortUpload frees the parts that a crash has left of an abandoned upload. A store that works but does not permit this
// must not keep the segment's objects from being deleted.
func (m *Manager) abortUpload(ctx context.Context, seg *remote.Segment) error {
	limited, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	key := m.o.Storage.Object(seg)
	begunBefore := time.Now().Add(-m.Settings().grace() / 2)
	if _, err := objectstore.AbortUploads(limited, m.o.Gate.Store(), key, begunBefore); err != nil {
		if errors.Is(err, owner.ErrFrozen) || !m.monitor.reachable(ctx) {
			return fmt.Errorf("abort the upload of %v: %w", seg, err)
		}
		if suppressed, ok := m.abortReports.allow(); ok {
			m.o.Logger.Warn(
				"cannot abort an unfinished multipart upload; permit that, or give the bucket a lifecycle rule",
				"object", key, "err", err, "suppressed", suppressed)
		}
	}
	m.abandoned.Add(1)
	return nil
}
