package undelete

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// This file deletes hidden records when the controller has ended their grace period. The leader raises the log's own
// start offset, as for DeleteRecords, and the followers adopt it.

// hasDueRecords reports whether the controller has a grace period to end, or an entry to remove.
func (v *formerView) hasDueRecords(now time.Time) bool {
	for id, partitions := range v.hidden.Topics {
		if !undeletestate.Holds(v.image, id) {
			return true
		}
		for _, h := range partitions {
			if h.IsDue(now) {
				return true
			}
		}
	}
	return false
}

// deleteReleased makes this broker's logs follow the hidden records of v, and tells the controller which of them are
// gone.
func (k *Keeper) deleteReleased(ctx context.Context, v *formerView) error {
	var reports []undeletestate.TopicStarts
	for _, id := range slices.SortedFunc(maps.Keys(v.hidden.Topics), uuid.Compare) {
		t := v.image.TopicByID(id)
		if t == nil {
			continue
		}
		report := undeletestate.TopicStarts{ID: id}
		for _, n := range slices.Sorted(maps.Keys(v.hidden.Topics[id])) {
			h := v.hidden.Topics[id][n]
			if deleted, ok := k.followEntry(k.o.Holds.Permit(hold.Expire, t.Name), t, n, h); ok {
				report.Starts = append(report.Starts, undeletestate.Start{Partition: n, Offset: deleted})
			}
		}
		reports = append(reports, report)
	}
	k.deletePassedSegments(v)
	return k.report(ctx, undeletestate.Forget, reports)
}

// followEntry deletes the released records of a partition. If the entry is outdated, it returns the offset below which
// the records are gone. A step that fails is repeated at the next check, and the log reports its own failures.
func (k *Keeper) followEntry(permit hold.Permit, t *metadata.Topic, n int32, h *undeletestate.Hidden) (deleted int64, outdated bool) {
	p, log := k.replicaOf(t, n)
	if p == nil || permit.Check(hold.Expire) != nil {
		return 0, false
	}
	o := log.Offsets()
	if o.ActiveBase() < p.HiddenBelow() {
		_ = log.Roll() // as retention does; otherwise later records would keep the hidden ones on the disk
	}
	released := min(h.Released, replica.EndOfHidden(log, h))
	if o.LocalStart() < released {
		k.releasing[log] = released
	}
	epoch, leads := p.LeaderEpoch()
	if !leads || h.Kept() && o.LogStart == released {
		return 0, false
	}
	replicated, err := p.AdvanceLogStart(epoch, released)
	// DeleteRecords and the former settings can pass the released offset.
	hasPassed := replicated > h.Released
	hasEnded := !h.Kept() && replicated >= released
	if err != nil || !hasPassed && !hasEnded {
		return 0, false
	}
	// Without the entry, a replica that has not stored the offset would serve the records again after a power loss.
	unsynced := k.o.Logs.SyncLogStarts([]topic.Partition{p.ID()})
	return max(replicated, h.Released), len(unsynced) == 0
}

// deletePassedSegments deletes the segments of released records without waiting for the next retention check.
func (k *Keeper) deletePassedSegments(v *formerView) {
	for log, released := range k.releasing {
		switch {
		case log.Offsets().LogStart >= released:
			k.o.Logs.Retain(log, k.shortDirs()[k.o.Logs.DirOf(log)])
			delete(k.releasing, log)
		case v.hidden.Topics[log.TopicID()][log.Partition().Partition] == nil || log.Failed() != nil:
			delete(k.releasing, log) // this replica lags, and the retention check will do it
		}
	}
}

// deleteSegments applies retention to this broker's logs of a topic at once, because their disk is short.
func (k *Keeper) deleteSegments(t *metadata.Topic) {
	for n := range int32(len(t.Partitions)) {
		if log := k.logOf(t, n); log != nil {
			k.o.Logs.Retain(log, true)
		}
	}
}

// shortDirs returns the log directories that lack space, by path.
func (k *Keeper) shortDirs() map[string]bool {
	short := map[string]bool{}
	for _, space := range k.o.Logs.Spaces() {
		if shortfall(space) > 0 {
			short[space.Path] = true
		}
	}
	return short
}

// shortDirOf returns a short directory in which only a Shortening keeps records of a topic, or "". That needs no
// controller, because a shorter retention is the usual remedy for a full disk.
func (k *Keeper) shortDirOf(v *formerView, t *metadata.Topic, short map[string]bool) string {
	if len(short) == 0 || v.shortening(t) == nil {
		return ""
	}
	requested := k.o.Settings.RequestedLogConfig(v.image, t.Name)
	for n := range int32(len(t.Partitions)) {
		log := k.logOf(t, n)
		if log == nil || !short[k.o.Logs.DirOf(log)] {
			continue
		}
		// Remote records take no space here, and hidden ones give way in the order of their periods.
		covered := log.Offsets().LocalStart()
		if h := v.hidden.Topics[t.ID][n]; h != nil {
			covered = max(covered, h.Start())
		}
		if start, _ := log.ExpiredUnder(&requested, k.o.Now()); start > covered {
			return k.o.Logs.DirOf(log)
		}
	}
	return ""
}

// oldestHidden returns the topic whose hidden records in a log directory expire first, or nil if none takes space there.
func (k *Keeper) oldestHidden(v *formerView, logDir string) (oldest *metadata.Topic) {
	var expires int64
	for _, t := range v.extendedTopics() {
		for n, h := range v.hidden.Topics[t.ID] {
			log := k.logOf(t, n)
			if !h.Kept() || log == nil || !takesSpace(log, h) || k.o.Logs.DirOf(log) != logDir {
				continue
			}
			if oldest == nil || h.Periods[0].Expires < expires {
				oldest, expires = t, h.Periods[0].Expires
			}
		}
	}
	return oldest
}

func takesSpace(log *commitlog.Log, h *undeletestate.Hidden) bool {
	return log.Offsets().LocalStart() < h.Start()
}

// giveWayRecords purges the hidden records of one topic on all brokers. The next check sees whether that was enough.
func (k *Keeper) giveWayRecords(ctx context.Context, t *metadata.Topic, space logdir.Space) error {
	if _, err := k.commit(ctx, undeletestate.Change{Kind: undeletestate.PurgeRecords, ID: t.ID}); err != nil {
		return err
	}
	k.o.Logger.Warn("purged deleted records before the end of their grace period, because disk space is short; they cannot be undeleted",
		"topic", t.Name, "dir", space.Path, "free", space.Free)
	return nil
}

// isFreeing reports whether released records are about to leave a log directory. That needs the partition's leader.
func (k *Keeper) isFreeing(v *formerView, logDir string) bool {
	for log := range k.releasing {
		p := v.image.Partition(log.Partition())
		if p != nil && p.Leader >= 0 && k.o.Logs.DirOf(log) == logDir {
			return true
		}
	}
	return false
}
