package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// wasSuperseded reports whether a cleanly elected leader had already replaced the follower's diverging records before an
// unclean election. That is so if the leader's log has a later epoch from the time of the clean elections.
func (f *fetcher) wasSuperseded(w *followedPartition) (bool, error) {
	last, ok := w.p.State().assigned.CleanUntil(w.LastEpoch)
	if !ok || metadata.RecoveredSince(w.LeaderEpoch, w.LastEpoch) {
		return false, nil
	}
	id := w.p.ID()
	theirs, err := f.leader.EpochEnd(f.ctx, id.Topic, id.Partition, w.LeaderEpoch, last)
	return w.LastEpoch < theirs.Epoch && theirs.Epoch < last, err // a leader without such epochs repeats the requested one
}

// tailReason returns why a follower removes the records from offset on, which its leader lacks. superseded means that a cleanly
// elected leader has lacked them. The follower's high watermark can show that they were committed, but not the opposite,
// because it trails the leader's and is only checkpointed every few seconds.
func tailReason(offset, highWatermark int64, superseded bool) discard.Reason {
	if offset >= highWatermark && superseded {
		return discard.Uncommitted
	}
	return discard.Diverged
}

// truncateTail removes the records from offset on, which the leader lacks. At or past the log end it only drops leader
// epochs that have no records. superseded is true if wasSuperseded has shown that for them. The caller must hold p.follows.
func (p *Partition) truncateTail(log *commitlog.Log, offset int64, v *View, superseded bool) error {
	if offset >= v.End {
		return log.TruncateTo(offset)
	}
	if first, ok := p.drillStart(log); ok && offset >= first {
		return p.truncate(log, discard.Truncation{Offset: offset, Reason: discard.Requested})
	}
	mp := p.State().assigned
	reason := tailReason(offset, v.HW, superseded || mp.CleanSince(log.LastRecordEpoch()))
	interrupted := func(e *discard.Entry) bool {
		coversTail := e.Start <= offset && v.End <= e.End
		return e.ID() == p.ID() && e.Reason == discard.Diverged && coversTail
	}
	if reason == discard.Uncommitted && slices.ContainsFunc(p.topic.manager.o.Logs.SetAsideEntries(), interrupted) {
		reason = discard.Diverged // the attempt before a crash has already lowered the high watermark
	}
	if reason == discard.Diverged && p.topic.manager.HasStopped() {
		// Other logs show that the metadata went back. Here, elections have only overtaken the epochs of the log.
		return p.stop(log, mp)
	}
	return p.truncate(log, discard.Truncation{Offset: offset, Reason: reason, Lost: endOfCommittedLosses(log) > offset,
		Detail: fmt.Sprintf("broker %d, the leader in epoch %d, lacks these records; the high watermark here was %d", mp.Leader, mp.LeaderEpoch, v.HW)})
}

// setAsideUnverified handles a follower whose log has no offset in common with the leader's, which starts at leaderStart.
// Leader epochs then cannot show whether the leader has deleted these records or others with the same offsets. The log is
// set aside unless the elections show that, or its records have expired anyway. Neither counts if the retention went back.
// The caller must hold p.follows.
func (p *Partition) setAsideUnverified(log *commitlog.Log, f *fetchState, leaderStart int64, v *View) (done bool, err error) {
	m, mp, c := p.topic.manager, p.State().assigned, log.Config()
	wentBack := p.retentionWentBack()
	losesNothing := v.LogStart >= min(v.End, leaderStart)
	inSync := slices.Contains(mp.ISR, m.o.NodeID)
	deletedOnPurpose := func() bool { return mp.Inherited(log.LastRecordEpoch(), v.End) && !wentBack }
	if losesNothing || inSync || deletedOnPurpose() {
		return false, nil
	}
	if t := p.topic.mirror.Load(); t.ReadOnly() && !t.Adopted && !wentBack {
		return false, nil // all replicas have the source's history, whatever the elections were
	}
	if c.Delete && c.RetentionMs >= 0 && !wentBack {
		_, retained, err := log.Lookup(commitlog.LookupRequest{Timestamp: max(0, time.Now().UnixMilli()-c.RetentionMs), Isolation: commitlog.ReadLogEnd})
		if err == nil && !retained {
			return false, nil
		}
	}
	if m.HasStopped() {
		return true, p.stop(log, mp)
	}
	cause := "an unclean election may have replaced these records before those offsets were deleted"
	if wentBack {
		cause = "it may have applied the retention of metadata that has gone back"
	}
	f.setPosition(leaderStart, -1)
	return true, p.truncate(log, discard.Truncation{Offset: leaderStart, Fully: true, Reason: discard.Diverged,
		Detail: fmt.Sprintf("the log of broker %d starts at offset %d, and %s", mp.Leader, leaderStart, cause)})
}

// applyMissedLogStart makes the winner of a best-log election delete the records that the other replicas have deleted without it.
// The caller must hold p.follows, and must not have published s yet.
func (p *Partition) applyMissedLogStart(log *commitlog.Log, s *PartitionState) error {
	if log == nil || !s.Leading || p.rollback.Load() != nil {
		return nil
	}
	start := s.assigned.MissedLogStart()
	if start == 0 || log.LatestEpoch() >= s.LeaderEpoch { // the election has compared an earlier state of the log
		return nil
	}
	if p.suspended() || p.topic.mirror.Load().ReadOnly() { // a mirror follows the log start offset of its source
		return nil
	}
	log.IncrementHighWatermark(start) // only committed records can be deleted
	return log.IncrementLogStart(start)
}

// truncate removes records from the follower's log. The caller must hold p.follows.
func (p *Partition) truncate(log *commitlog.Log, t discard.Truncation) error {
	defer p.wakeFetches() // the leader epochs can change without the offsets
	if log.Size() == 0 && !t.Lost {
		t.Reason = discard.Derived
	}
	divergedMirror := t.Reason == discard.Diverged && !t.Lost && p.topic.mirror.Load().ReadOnly()
	if divergedMirror && hasNoRecords(log) {
		t.Reason = discard.Retention // its segments have only records below the log start offset
	}
	defer p.enterEpoch(log, p.State()) // a truncation drops the epoch of a mirror's leader
	return p.topic.manager.o.Logs.Truncate(p.ID(), t)
}

// deleteLogs deletes the logs of partitions that are no longer hosted.
func (m *Manager) deleteLogs(gone []*Partition) error {
	var ids []topic.Partition
	for _, p := range gone {
		if p.log.Load() != nil || p.Withheld() {
			ids = append(ids, p.ID())
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return m.o.Logs.Delete(ids...)
}

// removeReassigned removes the logs of the replicas that t no longer assigns to this broker. It sets a log aside unless
// it was in sync with the other replicas, or was only being copied from them.
func (m *Manager) removeReassigned(t *metadata.Topic, gone []*Partition) error {
	var redundant []*Partition
	var errs []error
	for _, p := range gone {
		log, before, after := p.log.Load(), p.State(), t.Partitions[p.index]
		switch {
		case p.Withheld():
			errs = append(errs, m.o.Logs.SetAside(p.ID(), discard.Diverged, "the replica was reassigned after it had continued on another disk"))
		case log == nil || log.Size() == 0:
			redundant = append(redundant, p)
		case p.rollback.Load() != nil:
			errs = append(errs, m.o.Logs.SetAside(p.ID(), discard.Diverged, "the replica was reassigned while a rollback of the metadata had stopped it"))
		case slices.Contains(before.ISR, m.o.NodeID) && after.CleanSince(before.LeaderEpoch),
			slices.Contains(before.assigned.AddingReplicas, m.o.NodeID) && after.CleanSince(log.LastRecordEpoch()):
			redundant = append(redundant, p)
		default:
			errs = append(errs, m.o.Logs.SetAside(p.ID(), discard.Reassigned, "the replica was reassigned, and the new replicas may lack some of its records"))
		}
	}
	return errors.Join(append(errs, m.deleteLogs(redundant))...)
}
