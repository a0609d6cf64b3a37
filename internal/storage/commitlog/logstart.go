package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// IncrementLogStart raises the log start offset, at most to the high watermark. The next DeleteOldSegments deletes the
// segments that are entirely below it. It succeeds on a full disk, because it is the remedy; see ConfirmedLogStart.
func (l *Log) IncrementLogStart(offset int64) error {
	if err := l.prepare(); err != nil {
		return err
	}
	before := l.offsets.Load().LogStart
	if err := l.raiseLogStart(offset); err != nil {
		return err
	}
	// Store it even if another call raised it, because that call may not have finished storing it, or may have failed.
	return l.storeRaisedStart(before)
}

// storeRaisedStart is like storeLogStart, but only logs that the disk is full.
func (l *Log) storeRaisedStart(before int64) error {
	err := l.storeLogStart(before)
	if vfs.IsFull(err) {
		l.logger.Warn("cannot store the log start offset because the disk is full; DeleteRecords fails until space is freed",
			"partition", l.partition,
			"err", err)
		return nil
	}
	return err
}

// storeLogStart stores the log start offset, which has been raised from before.
func (l *Log) storeLogStart(before int64) error {
	if l.disk.OnLogStart == nil {
		return nil
	}
	stale := l.staleStart.Load()
	if err := l.disk.OnLogStart(l); err != nil {
		// After several failures, the disk still has the offset from before the first one.
		l.staleStart.Store(new(min(before, l.ConfirmedLogStart())))
		return l.stepError("store the log start offset", err)
	}
	l.staleStart.CompareAndSwap(stale, nil) // a concurrent call may have failed with a higher offset
	return nil
}

// ConfirmedLogStart returns the log start offset, or the previous one if it could not be stored. A crash can bring back
// the records between them, so their deletion must not be acknowledged. It takes no lock.
func (l *Log) ConfirmedLogStart() int64 {
	start := l.offsets.Load().LogStart
	if stale := l.staleStart.Load(); stale != nil {
		return min(start, *stale)
	}
	return start
}

// ConfirmLogStart stores the log start offset if the last attempt has failed.
func (l *Log) ConfirmLogStart() error {
	if stale := l.staleStart.Load(); stale != nil {
		return l.storeLogStart(*stale)
	}
	return nil
}

func (l *Log) raiseLogStart(offset int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.offsets.Load()
	switch {
	case offset > o.HighWatermark: // uncommitted records may still be truncated, which would move the log start back
		return fmt.Errorf("%v: %w: log start %d above high watermark %d",
			l.partition, ErrOffsetOutOfRange, offset, o.HighWatermark)
	case offset > o.LogStart: // a lower offset would bring deleted records back
		l.raiseLogStartLocked(offset, o.segments)
	}
	return nil
}

// StoredLogStart returns what the log directory must store about the log start offset. needed is false if the name of
// the first segment already gives the offset, which it never does for a tiered log.
func (l *Log) StoredLogStart() (s checkpoint.LogStart, needed bool) {
	o := l.offsets.Load()
	s = checkpoint.LogStart{Offset: o.LogStart, TopicID: l.TopicID(), LeaderEpoch: -1}
	// Startup compares the epoch with leader-epoch-checkpoint to find out whether Kafka has changed the log since.
	// Epochs that do not reach back to the log start would look as if Kafka had raised it.
	if epochs := l.epochs.Entries(); len(epochs) > 0 && epochs[0].StartOffset <= o.LogStart {
		s.LeaderEpoch = epochs[len(epochs)-1].Epoch
	}
	return s, l.Tiered() || o.LogStart > o.segments[0].BaseOffset()
}

// raiseLogStartLocked publishes a higher log start offset together with the remaining segments. The next flush writes
// the shortened epoch cache.
func (l *Log) raiseLogStartLocked(offset int64, segments []*segment.Segment) {
	l.epochs.TruncateFromStart(offset)
	next := l.offsets.next()
	next.LogStart = offset
	next.segments = segments
	l.publishSegmentsLocked(next)
}

// DeleteOldSegments deletes the segments that retention allows at the given time, and returns their number.
func (l *Log) DeleteOldSegments(permit hold.Permit, now time.Time) (int, error) {
	if err := permit.Check(hold.Expire); err != nil {
		return 0, err
	}
	if err := l.prepare(); err != nil {
		return 0, err
	}
	// The first check after startup reads from some segments. Segments cache the results, so do that without the lock,
	// which a truncation or the deletion of the partition may need.
	// A log with only an empty active segment has nothing that can expire.
	if l.Size() > 0 || l.NumSegments() > 1 {
		l.ConfirmExpired(now)
	}
	l.files.Lock()
	defer l.files.Unlock()
	c := l.limitsInEffect(l.config.Load())
	if c.Tiered {
		if err := l.expireTiered(*c, now); err != nil {
			return 0, err
		}
	}
	o := l.offsets.Load()
	l.backdateSkipped(o)
	infos, err := o.retentionInfosAt(c, now)
	if err != nil {
		return 0, fmt.Errorf("%v: %w", l.partition, err)
	}
	count, reason := expired(infos, c, o.LogStart, o.HighWatermark, now)
	// Deleted records in the active segment normally wait for an append to roll it. A full disk accepts no append, so
	// their space would never be freed.
	activeIsAllDeleted := o.LogStart == o.End && o.active().Size() > 0
	if activeIsAllDeleted && l.checkDiskSpace() != nil {
		count, reason = len(infos), "log start offset"
	}
	var roll bool
	if c.Tiered {
		// expireTiered has applied total retention by raising the log start, so local retention alone selects the
		// segments.
		if count, reason, roll, err = l.planLocalRetention(o, infos, c, now); err != nil {
			return 0, fmt.Errorf("%v: %w", l.partition, err)
		}
	} else {
		activeIsLate := l.noteLate(o, infos, count, c, now)
		roll = activeIsLate && l.mustRollLate(c, now)
	}
	if roll {
		if err := l.Roll(); err != nil && count == 0 { // deleting the others may free the space for the roll
			return 0, err
		}
	}
	if roll && !c.Tiered && count == len(infos)-1 { // the log start offset may have passed the segment that was active
		rolled := l.offsets.Load()
		if len(rolled.segments) > count+1 && rolled.segments[count+1].BaseOffset() <= rolled.LogStart {
			o, count, reason = rolled, count+1, "log start offset"
		}
	}
	if count == 0 {
		return 0, nil
	}
	if err := l.leaveJournal(); err != nil {
		return 0, err
	}
	defer l.rejoinJournal()
	l.mu.Lock()
	gone, err := l.dropOldestLocked(o, count, c)
	dir := l.dirLocked()
	l.unlockRolled()
	if err != nil || len(gone) == 0 {
		return 0, err
	}
	l.logger.Info("segments deleted",
		"partition", l.partition,
		"count", len(gone),
		"last", gone[len(gone)-1].BaseOffset(),
		"reason", reason)
	if err := l.removeSnapshotsOf(gone); err != nil {
		return 0, err
	}
	// The name of the new first segment may not be durable yet. A crash during the deletion could then leave no file
	// that shows how far the log had come.
	if err := l.fs.SyncDir(dir); err != nil {
		return 0, l.fail("delete segments", err)
	}
	// If the leader epochs still started below the first segment after a crash, recovery would report the deleted
	// segments as lost.
	if err := l.recordStart(); err != nil {
		return 0, l.fail("delete segments", err)
	}
	// After a crash, a stored offset below the first segment would indicate remote records. An error is returned only
	// at the end, because the segments have already left the log.
	if !c.Tiered {
		err = l.storeRaisedStart(o.LogStart)
	}
	if err := l.retire(dir, gone); err != nil {
		return 0, l.fail("delete segments", err)
	}
	return len(gone), err
}

// dropOldestLocked takes the count oldest segments out of the log. count was computed from seen, and records that were
// appended since then are kept.
func (l *Log) dropOldestLocked(seen *Offsets, count int, c *Config) ([]*segment.Segment, error) {
	if err := l.usableLocked(); err != nil {
		return nil, err
	}
	if c.Tiered != l.Tiered() {
		// Tiering was switched on or off since count was computed, so count follows from rules that no longer apply.
		return nil, nil
	}
	o := l.offsets.Load()
	includesActive := count == len(seen.segments)
	if includesActive && o.End != seen.End {
		// Retention has not seen the records that were appended to that segment, even if it has been sealed since.
		count--
	}
	if count == len(o.segments) { // a log always needs an active segment
		err := l.rollLocked(l.offsets.data.Load(), rollForRetention, c)
		_, diskFull := errors.AsType[*DiskFullError](err)
		switch {
		case err == nil:
			o = l.offsets.Load()
		case diskFull && count > 1:
			count-- // deleting the others frees the space for the roll
		default:
			return nil, err
		}
	}
	if invariant.Enabled() {
		invariant.Assert(o.checkDeletion(seen, count))
	}
	gone := slices.Clone(o.segments[:count])
	l.mu.unsynced = slices.DeleteFunc(l.mu.unsynced, func(s *segment.Segment) bool { return slices.Contains(gone, s) })
	start := o.LogStart
	if !c.Tiered { // in a tiered log the records stay readable from remote storage
		start = max(start, o.segments[count].BaseOffset())
	}
	l.raiseLogStartLocked(start, slices.Clone(o.segments[count:]))
	return gone, nil
}
