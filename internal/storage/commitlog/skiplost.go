package commitlog

import (
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// lostOnLeader is the cause of a range that SkipLost has recorded, until the log is reopened.
type lostOnLeader struct{ epoch int32 }

func (e lostOnLeader) Error() string {
	return fmt.Sprintf("records are lost according to the leader in epoch %d", e.epoch)
}

// SkippedIn reports whether the range is known to be lost on the leader of the given epoch.
func (q Quarantined) SkippedIn(leaderEpoch int32) bool {
	return errors.Is(q.Err, lostOnLeader{leaderEpoch})
}

// SkipLost extends a follower's log to end, past offsets that the leader has lost. It stores them in gregor-losses,
// quarantines them and starts a new segment, so that the log does not pass for complete. It does nothing if the log
// already reaches end.
func (l *Log) SkipLost(end int64, leaderEpoch int32) error {
	if err := l.prepare(); err != nil {
		return err
	}
	if err := l.checkDiskSpace(); err != nil {
		return err
	}
	l.files.Lock()
	defer l.files.Unlock()
	if err := l.leaveJournal(); err != nil {
		return err
	}
	defer l.rejoinJournal()
	l.mu.Lock()
	defer l.unlockRolled()
	o := l.offsets.Load()
	if err := l.usableLocked(); err != nil || end <= o.End {
		return err
	}
	active := o.active()
	if err := l.txns.PrepareWrite(l.txnViewLocked(), active); err != nil {
		return l.stepError("verify transaction index", err)
	}
	// This precedes the new segment. After a crash, a gap without an entry could pass for the result of compaction.
	if err := l.addLossLocked(checkpoint.Loss{First: o.End, End: end}); err != nil {
		return l.stepError("record lost offsets", err)
	}
	active.AddLoss(o.End, end, lostOnLeader{leaderEpoch})
	l.mu.producers.ApplyMissingRange(o.End, end)
	l.offsets.data.Store(end)
	next := l.offsets.next()
	next.end = segment.Place{Offset: end, Segment: active, Position: active.Size()}
	l.offsets.publish(next, l.mu.producers)
	// A loss is recognized only between two segments, so the skip is undone if the roll fails.
	err := l.rollLocked(end, "loss", l.config.Load())
	if err == nil {
		l.txns.Invalidate(l.offsets.Load().segments, o.End) // the range may have had markers
		return nil
	}
	if undo := l.truncateLocked(o.End, l.retire); undo != nil {
		return l.fail("undo the skip of lost offsets", errors.Join(err, undo))
	}
	return err
}
