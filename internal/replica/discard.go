package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// wasSuperseded reports whether a cleanly elected leader had already replaced the follower's diverging records before
// an unclean election. That is so if the leader's log has a later epoch from the time of the clean elections.
func (f *fetcher) wasSuperseded(w *followedPartition) (bool, error) {
	last, ok := w.p.State().assigned.CleanUntil(w.LastEpoch)
	if !ok {
		return false, nil
	}
	if metadata.RecoveredSince(w.LeaderEpoch, w.LastEpoch) {
		// Leader epochs may have been reused before the recovery, so a later epoch in the leader's log shows nothing.
		return false, nil
	}
	id := w.p.ID()
	theirs, err := f.leader.EpochEnd(f.ctx, id.Topic, id.Partition, w.LeaderEpoch, last)
	// The epoch last itself does not count, because a leader without such epochs repeats the requested one.
	return w.LastEpoch < theirs.Epoch && theirs.Epoch < last, err
}

// truncateTail removes the records from offset on, which the leader lacks. At or past the log end it only drops leader
// epochs that have no records. superseded is true if wasSuperseded has shown that for them. The caller must hold
// p.follows.
func (p *Partition) truncateTail(log *commitlog.Log, offset int64, v *View, superseded bool) error {
	if offset >= v.End {
		return log.TruncateTo(offset)
	}
	m := p.topic.manager
	mp := p.State().assigned
	drillStart, inDrill := p.drillStart(log)
	// An attempt that a crash has interrupted has lowered the high watermark. The next attempt would otherwise take
	// committed records for uncommitted ones, and delete them.
	isEarlierAttempt := func(e *discard.Entry) bool {
		coversTail := e.Start <= offset && v.End <= e.End
		return e.ID() == p.ID() && e.Reason == discard.Diverged && coversTail
	}
	var known facts
	known.add(ofDrill, inDrill && offset >= drillStart)
	known.add(belowHighWatermark, offset < v.HW)
	known.add(passedOn, superseded || mp.CleanSince(log.LastRecordEpoch()))
	known.add(partlySetAside, slices.ContainsFunc(m.o.Logs.SetAsideEntries(), isEarlierAttempt))
	known.add(brokerStopped, m.HasStopped())
	decided := fateOf(leaderLacksTail, known)
	if decided.action == stopReplica {
		return p.stop(log, mp)
	}
	t := discard.Truncation{Offset: offset, Reason: decided.reason}
	if decided.reason != discard.Requested { // the records of a drill need no note
		// The truncation also drops the log's record of lost committed offsets, so the note must report them instead.
		t.Lost = endOfCommittedLosses(log) > offset
		t.Detail = fmt.Sprintf("broker %d, the leader in epoch %d, lacks these records; the high watermark here was %d",
			mp.Leader, mp.LeaderEpoch, v.HW)
	}
	return p.truncate(log, t)
}

// setAsideUnverified handles a follower whose log has no offset in common with the leader's, which starts at
// leaderStart. Leader epochs then cannot show whether the leader has deleted these records or others with the same
// offsets. If done is false, the caller may delete them. The caller must hold p.follows.
func (p *Partition) setAsideUnverified(
	log *commitlog.Log, f *fetchState, leaderStart int64, v *View,
) (done bool, err error) {
	if losesNothing := v.LogStart >= min(v.End, leaderStart); losesNothing {
		return false, nil
	}
	m := p.topic.manager
	mp := p.State().assigned
	mirrored := p.topic.mirror.Load()
	var known facts
	known.add(inSync, slices.Contains(mp.ISR, m.o.NodeID))
	known.add(passedOn, mp.Inherited(log.LastRecordEpoch(), v.End))
	// A topic that the mirror has adopted had records before, which need not be the source's.
	known.add(ofSource, mirrored.ReadOnly() && !mirrored.Adopted)
	known.add(retentionWentBack, p.retentionWentBack())
	known.add(brokerStopped, m.HasStopped())
	if fateOf(leaderStartsLater, known).action != deleteRecords { // this fact can take a read of the log
		known.add(expired, hasOnlyExpiredRecords(log))
	}
	decided := fateOf(leaderStartsLater, known)
	switch decided.action {
	case deleteRecords:
		return false, nil
	case stopReplica:
		return true, p.stop(log, mp)
	}
	cause := "an unclean election may have replaced these records before those offsets were deleted"
	if known&retentionWentBack != 0 {
		cause = "it may have applied the retention of metadata that has gone back"
	}
	f.setPosition(leaderStart, -1)
	return true, p.truncate(log, discard.Truncation{
		Offset: leaderStart,
		Fully:  true,
		Reason: decided.reason,
		Detail: fmt.Sprintf("the log of broker %d starts at offset %d, and %s", mp.Leader, leaderStart, cause),
	})
}

// hasOnlyExpiredRecords reports whether retention.ms is known to have passed for all records of a log.
func hasOnlyExpiredRecords(log *commitlog.Log) bool {
	c := log.Config()
	expiresByTime := c.Delete && c.RetentionMs >= 0
	if !expiresByTime || !log.HasStayed(time.Now()) {
		return false
	}
	_, retained, err := log.Lookup(commitlog.LookupRequest{
		Timestamp: max(0, time.Now().UnixMilli()-c.RetentionMs), // negative timestamps have special meanings
		Isolation: commitlog.ReadLogEnd,
	})
	return err == nil && !retained
}

// applyMissedLogStart makes the winner of a best-log election delete the records that the other replicas have deleted
// without it. The caller must hold p.follows, and must not have published s yet.
func (p *Partition) applyMissedLogStart(log *commitlog.Log, s *PartitionState) error {
	if log == nil || !s.Leading {
		return nil
	}
	if p.rollback.Load() != nil {
		return nil // the metadata has gone back, so the log stays unchanged until a recovery
	}
	start := s.assigned.MissedLogStart()
	switch {
	case start == 0:
		return nil
	case log.LatestEpoch() >= s.LeaderEpoch:
		// This broker has already led in the epoch, so the election has compared an earlier state of the log.
		return nil
	case p.suspended():
		return nil // the others may have applied the retention of metadata that has gone back
	case p.topic.mirror.Load().ReadOnly():
		return nil // a mirror follows the log start offset of its source
	}
	log.IncrementHighWatermark(start) // only committed records can be deleted
	return log.IncrementLogStart(start)
}

// truncate removes records from the follower's log. The caller must hold p.follows.
func (p *Partition) truncate(log *commitlog.Log, t discard.Truncation) error {
	if invariant.Enabled() {
		invariant.Assert(p.checkTruncationIsSafe(log, t))
	}
	defer p.wakeFetches() // the leader epochs can change without the offsets
	if log.Size() == 0 && !t.Lost {
		// There is nothing to set aside. But a loss needs its note even without records.
		t.Reason = discard.Derived
	}
	divergedMirror := t.Reason == discard.Diverged && !t.Lost && p.topic.mirror.Load().ReadOnly()
	if divergedMirror && hasNoRecords(log) {
		t.Reason = discard.Retention // its segments have only records below the log start offset
	}
	defer p.enterEpoch(log, p.State()) // a truncation drops the epoch of a mirror's leader
	return p.topic.manager.o.Logs.Truncate(p.ID(), t)
}

// checkTruncationIsSafe returns an error if t would destroy records that its reason does not cover. The invariants are:
//
//   - Records that are deleted as uncommitted are at or above the high watermark.
//   - A truncation for retention removes the whole log, and only if no record is at or above the new log start offset.
func (p *Partition) checkTruncationIsSafe(log *commitlog.Log, t discard.Truncation) error {
	o := log.Offsets()
	var safe bool
	switch t.Reason {
	case discard.Uncommitted:
		safe = !t.Fully && t.Offset >= o.HighWatermark
	case discard.Retention:
		empty := o.LogStart == o.End
		safe = t.Fully && (empty || t.Offset >= o.End)
	default:
		return nil
	}
	if !safe {
		return fmt.Errorf("%v: the truncation %+v destroys too much of the offsets [%d, %d) with the high watermark %d",
			p.ID(), t, o.LogStart, o.End, o.HighWatermark)
	}
	return nil
}

// deleteLogs deletes the logs of partitions that are no longer hosted.
func (m *Manager) deleteLogs(gone []*Partition) error {
	var ids []topic.Partition
	for _, p := range gone {
		// A withheld log is on the disk, although the partition does not serve it.
		if p.log.Load() != nil || p.Withheld() {
			ids = append(ids, p.ID())
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return m.o.Logs.Delete(ids...)
}

// removeReassigned deletes or sets aside the logs of the replicas that t no longer assigns to this broker.
func (m *Manager) removeReassigned(t *metadata.Topic, gone []*Partition) error {
	var redundant []*Partition
	var errs []error
	for _, p := range gone {
		known := p.factsOfReassigned(t.Partitions[p.index])
		decided := fateOf(reassignedAway, known)
		if decided.action == deleteRecords {
			redundant = append(redundant, p)
			continue
		}
		detail := "the replica was reassigned, and the new replicas may lack some of its records"
		switch {
		case known&onOldDisk != 0:
			detail = "the replica was reassigned after it had continued on another disk"
		case known&replicaStopped != 0:
			detail = "the replica was reassigned while a rollback of the metadata had stopped it"
		}
		errs = append(errs, m.o.Logs.SetAside(p.ID(), decided.reason, detail))
	}
	return errors.Join(append(errs, m.deleteLogs(redundant))...)
}

// factsOfReassigned describes a replica that the metadata after no longer has.
func (p *Partition) factsOfReassigned(after *metadata.Partition) (known facts) {
	log := p.log.Load()
	before := p.State()
	self := p.topic.manager.o.NodeID
	known.add(onOldDisk, p.Withheld())
	if log == nil || log.Size() == 0 {
		return known | noRecords
	}
	known.add(replicaStopped, p.rollback.Load() != nil)
	known.add(inSync, slices.Contains(before.ISR, self))
	known.add(beingAdded, slices.Contains(before.assigned.AddingReplicas, self))
	// matchedIn is the last leader epoch in which the log is known to have been a part of the leader's.
	matchedIn := log.LastRecordEpoch()
	if known&inSync != 0 {
		matchedIn = before.LeaderEpoch
	}
	known.add(passedOn, after.CleanSince(matchedIn))
	return known
}
