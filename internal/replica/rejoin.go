package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A follower must not join the ISR with a log that lacks records or holds deleted ones. This file decides what a
// follower does with its log before it starts to fetch: planRejoin is the pure decision, and prepareLog applies it.

// isReliedOn reports whether the cluster relies on a broker's replica to hold all committed records, because the
// replica is the only one, is in the ISR, or is an eligible leader replica (KIP-966). The controller may elect such a
// replica at any time, so its log must not be discarded or replaced by an empty one.
func isReliedOn(p *metadata.Partition, broker int32) bool {
	return len(p.Replicas) == 1 || slices.Contains(p.ISR, broker) || slices.Contains(p.ELR, broker)
}

// A followerLog describes a follower's log to planRejoin.
type followerLog struct {
	logStart, highWatermark, end int64

	reliedOn   bool // see isReliedOn
	compacted  bool
	recreated  bool // the directory was missing at startup, and an empty log took its place
	incomplete bool // see commitlog.Log.RestartIncomplete
	newlyAdded bool // a reassignment is adding this replica, and it has not followed since

	// A power loss has taken unsynced records. If hole is true, it has left later ones, and the first lost offset is
	// holeAt.
	lostUnsynced, hole bool
	holeAt             int64
	deleteRetentionMs  int64

	corrupt   []corruptRange // in offset order
	undecided []int64        // first offsets of transactions whose marker is lost, in order
}

// A corruptRange is the quarantined offsets [first, end) and the repair status of their segment.
type corruptRange struct {
	first, end int64
	status     repairStatus
}

// A rejoinAction is what a follower does with its log before it starts to fetch.
type rejoinAction int8

const (
	keepLog        rejoinAction = iota
	truncateLog                 // and fetch the removed records again
	truncateAtHole              // likewise, for records that a power loss has left after a hole
	copyLog                     // empty the log and fetch all of it again
)

// A rejoinPlan is the result of planRejoin. The zero value keeps the log and starts to fetch.
type rejoinPlan struct {
	action      rejoinAction
	offset      int64  // the new log end offset, unless the log is kept
	reason      string // why records are removed, for the log message
	awaitRepair bool   // corrupt ranges remain after the action; do not fetch until they are repaired
}

// unsyncedMax is a generous limit for how long records stay in the page cache. Linux writes them after about 30
// seconds. A leader keeps tombstones for delete.retention.ms, and then for as long as a replica is out of sync. So it
// still has those that a follower has lost from its page cache, unless delete.retention.ms is shorter than this.
const unsyncedMax = 2 * time.Minute

// planRejoin decides what a follower does with its log before it starts to fetch.
func planRejoin(l *followerLog) rejoinPlan {
	switch {
	case l.reliedOn:
		// The controller may elect this replica at any time, so it must keep whatever it has.
		return rejoinPlan{}
	case l.recreated:
		// The empty log starts at its former end. Fetching from there, it would join the ISR without the earlier
		// records.
		return rejoinPlan{action: copyLog, reason: "the partition directory was missing at startup"}
	case l.incomplete:
		// The log has no leader epochs, and may lack its producer state. It starts after the remote records again.
		return rejoinPlan{
			action: copyLog,
			offset: l.logStart,
			reason: "a crash or a disk error interrupted the start after the remote records",
		}
	case l.newlyAdded && l.compacted && l.end > l.logStart:
		// The log may be left from an earlier assignment that ended while this broker was down, and no replica has kept
		// tombstones for it since. See addingReplicas.
		return rejoinPlan{
			action: copyLog,
			reason: "the compacted log is older than the reassignment that adds this replica",
		}
	case l.lostUnsynced && l.compacted && l.deleteRetentionMs < unsyncedMax.Milliseconds():
		// Without those tombstones, the rest of the log would serve deleted keys forever. See unsyncedMax.
		return rejoinPlan{
			action: copyLog,
			reason: "delete.retention.ms is so short that the leader may have removed tombstones that a power loss has taken",
		}
	case l.hole:
		// A follower fetches only at its log end, so it would never fill the hole. prepareLog plans again for the rest.
		return rejoinPlan{action: truncateAtHole, offset: l.holeAt, reason: holeReason}
	case len(l.corrupt) > 0:
		return l.planForCorruption()
	case len(l.undecided) > 0:
		// Repair did not restore the marker, so read_committed consumers of this replica would always get an error for
		// the transaction. Only committed segments are repaired, even if the checkpointed high watermark is lower.
		return l.refetch(l.undecided[0], true, "a transaction is undecided because its marker was lost")
	}
	return rejoinPlan{}
}

// planForCorruption refetches the log from the first corrupt range that repair will not fix. It prefers repair, because
// the committed batches after a range may be the only good copies. A range that no in-sync replica can read is kept:
// fetching it again would not help.
func (l *followerLog) planForCorruption() rejoinPlan {
	awaitRepair := false
	for _, r := range l.corrupt {
		uncommitted := r.end > l.highWatermark // the repairer handles only committed ranges
		endsLog := r.end >= l.end              // a truncation removes no intact batch
		if uncommitted || endsLog || r.status == repairImpossible {
			const reason = "the log has corrupt batches that cannot be repaired in place"
			plan := l.refetch(r.first, r.first < l.highWatermark, reason)
			// The earlier ranges remain after a truncation, but not if the whole log is copied.
			plan.awaitRepair = awaitRepair && plan.action == truncateLog
			return plan
		}
		awaitRepair = awaitRepair || r.status == repairPending
	}
	return rejoinPlan{awaitRepair: awaitRepair}
}

// refetch plans to fetch the records from offset on again. A compacted log is copied whole if some of those records are
// committed: the leader may have removed tombstones and markers among them, and without these the part before offset
// would serve deleted keys and aborted records.
func (l *followerLog) refetch(offset int64, committed bool, reason string) rejoinPlan {
	if l.compacted && committed {
		return rejoinPlan{action: copyLog, reason: reason}
	}
	return rejoinPlan{action: truncateLog, offset: max(offset, l.logStart), reason: reason}
}

// checkPlan checks the result of planRejoin. Invariants:
//
//   - A replica that may be elected keeps its log, and fetches at once.
//   - A truncation for corruption or a lost marker removes no committed record of a compacted log; see refetch.
//   - A follower waits for a repair only if it keeps a corrupt range for which one is pending.
func (l *followerLog) checkPlan(plan rejoinPlan) error {
	truncatesCommitted := plan.action == truncateLog && plan.offset < l.highWatermark
	keepsPendingRange := slices.ContainsFunc(l.corrupt, func(r corruptRange) bool {
		kept := plan.action == keepLog || r.first <= plan.offset
		return kept && r.status == repairPending
	})
	switch {
	case l.reliedOn && plan != rejoinPlan{}:
		return fmt.Errorf("the plan %+v changes or delays a replica that may be elected: %+v", plan, *l)
	case l.compacted && truncatesCommitted:
		return fmt.Errorf("the plan %+v truncates committed records of a compacted log: %+v", plan, *l)
	case plan.awaitRepair && !keepsPendingRange:
		return fmt.Errorf("the plan %+v waits for a repair that is not pending: %+v", plan, *l)
	}
	return nil
}

// errAwaitsRepair keeps a follower from fetching, and so out of the ISR, while other replicas may repair its log.
var errAwaitsRepair = errors.New("waiting for corrupt segments to be repaired from other replicas")

// confirmLeader checks that the leader serves the partition, before a follower gives up the records after a corrupt
// range or a hole. It also sets w.leaderLacksLost. After a power loss on all nodes, the metadata still names a leader
// that has crashed too, and this log may win the best-log election.
func (f *fetcher) confirmLeader(w *followedPartition) error {
	w.leaderLacksLost = false
	log, s, err := w.p.hosted()
	hasHoles := err == nil && (len(log.Quarantine()) != 0 || log.HasPendingGaps())
	if !hasHoles || isReliedOn(s.assigned, f.m.o.NodeID) {
		return nil // no records are given up for a hole, and startFollowing reports an error of the log
	}
	id := w.p.ID()
	if end := endOfCommittedLosses(log); end > 0 {
		// After an unclean election, the leader may never have had the lost offsets. The truncation must then keep a
		// record of the loss, because no fetch will make up for it.
		if epoch := log.EpochForOffset(end - 1); epoch >= 0 && !s.assigned.CleanSince(epoch) {
			theirs, err := f.leader.EpochEnd(f.ctx, id.Topic, id.Partition, w.LeaderEpoch, epoch)
			w.leaderLacksLost = err == nil && logmatch.EpochEndsBefore(theirs.End, end)
			return err
		}
	}
	// Only the error matters: any response shows that the leader serves the partition in this epoch.
	_, err = f.leader.EpochEnd(f.ctx, id.Topic, id.Partition, w.LeaderEpoch, w.LeaderEpoch)
	return err
}

// endOfCommittedLosses returns the offset after the last committed one that is corrupt or lost, or 0.
func endOfCommittedLosses(log *commitlog.Log) (end int64) {
	o := log.Offsets()
	for _, d := range log.Quarantine() {
		if committed := min(d.End, o.HighWatermark); committed > max(d.First, o.LogStart) {
			end = max(end, committed)
		}
	}
	return end
}

// prepareLog applies planRejoin to the log. The caller must hold p.follows.
func (p *Partition) prepareLog(log *commitlog.Log, f *fetchState, v *View) error {
	m := p.topic.manager
	assigned := p.State().assigned
	adding := slices.Contains(assigned.AddingReplicas, m.o.NodeID)
	// A copy that began in this reassignment has missed no tombstone, so it need not start over after each
	// interruption.
	continues := p.beingAdded || m.adding.followedBeforeStartup(p.ID(), f.LeaderEpoch)
	l := followerLog{
		logStart:          v.LogStart,
		highWatermark:     v.HW,
		end:               v.End,
		reliedOn:          isReliedOn(assigned, m.o.NodeID),
		compacted:         log.Config().Compact,
		recreated:         log.Recreated(),
		newlyAdded:        adding && !continues,
		incomplete:        log.RestartIncomplete(),
		lostUnsynced:      log.HasPendingGaps() && log.Size() > 0,
		deleteRetentionMs: log.Config().DeleteRetentionMs,
	}
	l.holeAt, l.hole = log.FirstHole()
	if err := p.findDefects(log, &l); err != nil {
		return err
	}
	plan := planRejoin(&l)
	if invariant.Enabled() {
		invariant.Assert(l.checkPlan(plan))
	}
	var err error
	switch plan.action {
	case truncateAtHole:
		t := discard.Truncation{Offset: plan.offset, Reason: discard.Unsynced, Detail: plan.reason}
		if err := p.truncate(log, t); err != nil {
			return err
		}
		// The log before the hole may have other defects.
		return p.prepareLog(log, f, new(p.fullView(log, log.Offsets())))
	case truncateLog:
		m.o.Logger.Warn("truncating the follower's log to fetch records from the leader again",
			"partition", p.ID(),
			"reason", plan.reason,
			"to", plan.offset,
			"high watermark", v.HW,
			"log end", v.End)
		err = p.truncate(log, discard.Truncation{
			Offset: plan.offset,
			Reason: discard.Rebuilt,
			Detail: plan.reason,
			Lost:   f.leaderLacksLost,
		})
	case copyLog:
		m.o.Logger.Warn("discarding the follower's log to copy it from the leader again",
			"partition", p.ID(),
			"reason", plan.reason,
			"log start", v.LogStart,
			"log end", v.End)
		err = p.truncate(log, discard.Truncation{
			Fully:  true,
			Offset: plan.offset,
			Reason: discard.Rebuilt,
			Detail: plan.reason,
			Lost:   f.leaderLacksLost,
		})
	}
	if err != nil {
		return err
	}
	// This is recorded only after the truncation has succeeded, or a retry would keep the log of an earlier assignment.
	p.beingAdded = adding
	if adding && l.compacted { // only a compacted log would be copied again after a restart
		m.adding.add(p.ID(), f.LeaderEpoch)
	}
	if plan.awaitRepair {
		return errAwaitsRepair
	}
	return nil
}

// findDefects fills in l.corrupt and l.undecided. Listing undecided transactions may read segments, so it is skipped
// where planRejoin would not use the result.
func (p *Partition) findDefects(log *commitlog.Log, l *followerLog) error {
	quarantine := log.Quarantine()
	for _, r := range quarantine {
		if !r.SkippedIn(p.State().LeaderEpoch) { // the leader would only skip it again
			l.corrupt = append(l.corrupt, corruptRange{r.First, r.End, p.repairStatusOf(r.Segment)})
		}
	}
	if l.reliedOn || len(quarantine) > 0 {
		return nil
	}
	undecided, err := log.UndecidedTxns()
	for _, txn := range undecided {
		l.undecided = append(l.undecided, txn.FirstOffset)
	}
	return err
}
