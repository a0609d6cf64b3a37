package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// PrepareTruncation lowers the recovery point and the high watermark to offset. The caller must write both to their
// checkpoints before TruncateTo(offset), and must do the same with 0 before TruncateFullyAndStartAt. Otherwise recovery
// would report the truncated records as lost after a crash. That is not needed if the stored log start offset equals
// the log end.
func (l *Log) PrepareTruncation(offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.invalidateSyncsLocked(offset)
	// Recovery takes a stored high watermark above the log end for a sign of lost records.
	if offset < l.offsets.Load().HighWatermark {
		l.offsets.moveHighWatermark(offset, l.mu.producers)
	}
}

// TruncateTo makes offset the log end if it is lower than the current one. A batch that contains offset is removed as a
// whole, which leaves a gap below the new end. The truncation is durable when TruncateTo returns, and the caller should
// then write the recovery point checkpoint.
func (l *Log) TruncateTo(offset int64) error { return l.truncate(offset, l.retire) }

func (l *Log) truncate(offset int64, dispose disposal) error {
	if offset < 0 {
		return fmt.Errorf("%v: %w: truncate to %d", l.partition, ErrOffsetOutOfRange, offset)
	}
	if err := l.prepare(); err != nil {
		return err
	}
	l.files.Lock()
	defer l.files.Unlock()
	if l.dropIdleEpochs(offset) {
		return l.syncEpochs()
	}
	if err := l.leaveJournal(); err != nil {
		return err
	}
	defer l.rejoinJournal()
	// Find corruption just below the new end now, because the bytes that delimit it may be truncated.
	if r, err := l.Read(offset-1, 1, ReadLogEnd, segment.WholeFirst); err == nil {
		r.Slice.Release()
	}
	l.mu.Lock()
	err := l.truncateLocked(offset, dispose)
	l.unlockRolled()
	if err != nil {
		return l.fail("truncate", err)
	}
	return l.syncEpochs()
}

// dropIdleEpochs reports whether a truncation to offset removes no record, and then carries it out. Most followers do
// that after an election, and must not wait for a sync of their records.
func (l *Log) dropIdleEpochs(offset int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	end := l.offsets.Load().End
	if offset < end {
		return false
	}
	l.epochs.TruncateFromEnd(end) // an epoch without records would distort the search for a divergence (KAFKA-10706)
	return true
}

// truncateLocked makes offset the log end, and passes the segments above it to dispose. The caller must also hold
// Log.files. After an error the log may be partly truncated.
func (l *Log) truncateLocked(offset int64, dispose disposal) error {
	if err := l.usableLocked(); err != nil {
		return err
	}
	o := l.offsets.Load()
	if offset >= o.End {
		l.epochs.TruncateFromEnd(o.End) // a failed copy may have left an epoch without records
		return nil
	}
	if offset < o.segments[0].BaseOffset() {
		// No segment can contain the new log end, so the log starts again with an empty one.
		offset = o.TruncationEnd(offset)
		return l.restartLocked(offset, offset, dispose)
	}
	l.logger.Debug("log truncated", "partition", l.partition, "from", o.End, "to", offset)
	kept := segment.Floor(o.segments, offset) + 1
	active := o.segments[kept-1]
	end, err := placeOf(active, offset)
	if err != nil {
		return err
	}
	// This needs the markers that are about to be removed, because they may be all that shows the outcome of a
	// transaction.
	ongoing, err := l.txns.PrepareTruncation(l.txnViewLocked(), offset)
	if err != nil {
		return err
	}
	// A sealed segment becomes active again, so the stored summaries of the sealed segments no longer apply.
	if kept < len(o.segments) {
		if err := l.removeTxnSummariesLocked(); err != nil {
			return err
		}
	}
	next := l.shrinkLocked(o.segments[:kept], end) // before the files shrink, so that new reads stay within them
	if err := l.removeEndSourcesLocked(next.segments, offset); err != nil {
		return err
	}
	if err := l.truncateFilesLocked(active, o.segments[kept:], offset, dispose); err != nil {
		return err
	}
	// The data ends below offset if a whole batch was removed, and the recovery point must not stay above the data.
	l.invalidateSyncsLocked(l.offsets.data.Load())
	l.startSegmentLocked(active.BaseOffset(), l.config.Load())
	if err := l.resetProducersLocked(next, ongoing); err != nil {
		return err
	}
	if err := l.txns.Truncated(l.txnViewLocked(), offset); err != nil {
		return err
	}
	return l.rollAfterLossLocked(active, offset)
}

// TruncationEnd returns the log end after a truncation to offset. A log cannot continue at a remote offset, because it
// lacks the producer state there, so it is emptied instead. The leader then tells the follower where to start.
func (o *Offsets) TruncationEnd(offset int64) int64 {
	if offset < o.segments[0].BaseOffset() {
		return min(offset, o.LogStart)
	}
	return offset
}

// shrinkLocked publishes a lower log end, which lies in the last of the kept segments.
func (l *Log) shrinkLocked(kept []*segment.Segment, end segment.Place) *Offsets {
	active := kept[len(kept)-1]
	l.invalidateSyncsLocked(end.Offset)
	// The tier does not have the records that will get the truncated offsets, so local retention must not delete them.
	l.uploaded.Store(min(l.uploaded.Load(), end.Offset))
	l.mu.unsynced = slices.DeleteFunc(l.mu.unsynced, func(s *segment.Segment) bool {
		return s == active || !slices.Contains(kept, s) // the list is only for sealed segments of the log
	})
	next := l.offsets.next()
	next.segments = slices.Clone(kept)
	next.end = end
	next.LogStart = min(next.LogStart, end.Offset)
	l.publishSegmentsLocked(next)
	return next
}

// truncateFilesLocked disposes of the later segments, newest first, and truncates the new active segment to offset.
func (l *Log) truncateFilesLocked(
	active *segment.Segment,
	later []*segment.Segment,
	offset int64,
	dispose disposal,
) error {
	if invariant.Enabled() {
		invariant.Assert(l.checkTruncationLocked(offset))
	}
	gone := slices.Clone(later)
	slices.Reverse(gone) // a crash in between must not leave a gap
	if err := dispose(l.dirLocked(), gone); err != nil {
		return err
	}
	if err := l.txns.PrepareWrite(l.txnViewLocked(), active); err != nil {
		return err
	}
	if _, err := active.TruncateTo(offset); err != nil {
		return err
	}
	// Without the sync, a power loss could bring the truncated records back.
	if err := active.Flush(); err != nil {
		return err
	}
	end, err := active.NextOffset()
	l.offsets.data.Store(end)
	return err
}

// rollAfterLossLocked starts a new segment if the offsets just below offset are lost, because a loss is recognized only
// between two segments. It syncs the old segment first, since the recovery point may soon be above it.
func (l *Log) rollAfterLossLocked(active *segment.Segment, offset int64) error {
	if !l.losesEndLocked(active, offset) {
		return nil
	}
	if err := errors.Join(active.Seal(), active.Flush()); err != nil {
		return err
	}
	if err := l.rollLocked(offset, "loss", l.config.Load()); err != nil {
		return err
	}
	l.offsets.data.Store(offset)
	return nil
}

// losesEndLocked reports whether the offsets just below offset, to which s was truncated, are lost. If so, it makes
// sure that they are quarantined.
func (l *Log) losesEndLocked(s *segment.Segment, offset int64) bool {
	known := l.mu.losses.Latest()
	if known.End != offset {
		return false
	}
	if offset <= s.BaseOffset() { // the loss belongs to the previous segment, so it already lies between two
		return false
	}
	if !hasLoss(s) { // the truncation has removed the bytes of a corrupt range, which makes it a loss
		s.AddLoss(known.First, offset, recovery.ErrLost)
	}
	return true
}

// removeEndSourcesLocked removes the leader epochs, producer snapshots and losses that show records after offset. It
// must run before those records are removed, or a crash in between would turn them into a loss. It always syncs the
// directory, because the last startup may have removed snapshots without doing so.
func (l *Log) removeEndSourcesLocked(segments []*segment.Segment, offset int64) error {
	l.epochs.TruncateFromEnd(offset)
	if err := l.syncEpochsSoon(); err != nil {
		return err
	}
	if err := l.mu.snapshots.RemoveIf(func(o int64) bool { return o > offset }); err != nil {
		return err
	}
	l.dropSkippedLocked(offset)
	if err := l.storeLossesLocked(lossesBelow(segments, offset)); err != nil {
		return err
	}
	return l.fs.SyncDir(l.dirLocked())
}

// lossesBelow returns the losses that remain after a truncation to offset. A corrupt range that is truncated in the
// middle loses its bytes and becomes a loss.
func lossesBelow(segments []*segment.Segment, offset int64) (list []checkpoint.Loss) {
	for _, s := range segments {
		for _, d := range s.CorruptRanges() {
			// Corrupt bytes that stay in the file are not listed, because the next Open finds them again.
			hasNoBytesLeft := d.Size == 0 || offset < d.End
			if d.First < offset && hasNoBytesLeft {
				list = append(list, checkpoint.Loss{First: d.First, End: min(d.End, offset)})
			}
		}
	}
	return list
}

// hasLoss reports whether s has a quarantined range without bytes.
func hasLoss(s *segment.Segment) bool {
	return slices.ContainsFunc(s.CorruptRanges(), func(d segment.Damage) bool { return d.Size == 0 })
}

// placeOf returns the place that offset has in s, or the end of s.
func placeOf(s *segment.Segment, offset int64) (segment.Place, error) {
	p, ok, err := s.Translate(offset, 0)
	if err != nil {
		return segment.Place{Offset: -1}, err
	}
	if !ok {
		return segment.Place{Offset: offset, Segment: s, Position: s.Size()}, nil
	}
	return segment.Place{Offset: offset, Segment: s, Position: p.Position}, nil
}

// invalidateSyncsLocked lowers the recovery point to offset and keeps running syncs from raising it again.
func (l *Log) invalidateSyncsLocked(offset int64) {
	l.mu.truncations++
	l.offsets.truncated(offset)
	l.commits().forget()
}

// TruncateFullyAndStartAt removes all data and restarts the log at offset. A follower does this when its log ends below
// the leader's log start offset.
func (l *Log) TruncateFullyAndStartAt(offset int64) error { return l.truncateFully(offset, l.retire) }

func (l *Log) truncateFully(offset int64, dispose disposal) error {
	if offset < 0 {
		return fmt.Errorf("%v: %w: start at %d", l.partition, ErrOffsetOutOfRange, offset)
	}
	if err := l.prepare(); err != nil {
		return err
	}
	l.files.Lock()
	defer l.files.Unlock()
	if err := l.leaveJournal(); err != nil {
		return err
	}
	defer l.rejoinJournal()
	l.mu.Lock()
	err := l.usableLocked()
	if err == nil {
		err = l.restartLocked(offset, offset, dispose)
	}
	l.mu.Unlock()
	if err != nil {
		return l.fail("truncate", err)
	}
	return l.syncEpochs()
}

// restartLocked replaces all segments by an empty one at base.
func (l *Log) restartLocked(base, logStart int64, dispose disposal) error {
	o := l.offsets.Load()
	l.logger.Debug("log truncated fully", "partition", l.partition, "from", o.End, "to", base)
	if err := l.removeAllLocked(o, dispose); err != nil {
		return err
	}
	if invariant.Enabled() {
		invariant.Assert(l.checkNothingLeftLocked())
	}
	s, err := l.createCompleteLocked(base, l.config.Load())
	if err != nil {
		return err
	}
	l.invalidateSyncsLocked(base)
	l.uploaded.Store(0)
	l.mu.unsynced = nil
	l.replaceProducersLocked(producer.NewState(base))
	l.offsets.data.Store(base)
	next := l.offsets.next()
	next.segments = []*segment.Segment{s}
	next.end = segment.Place{Offset: base, Segment: s, Position: 0}
	next.LogStart = logStart
	next.highWatermark = next.end
	l.publishSegmentsLocked(next)
	l.mu.recreated = false
	return nil
}

// removeAllLocked removes the segments, newest first, and all files that describe them. A segment's producer snapshots
// and leader epochs go before the segment, because recovery would otherwise report it as lost after a crash. Nothing of
// the old log is left when the first segment of the new one is created.
func (l *Log) removeAllLocked(o *Offsets, dispose disposal) error {
	if err := l.removeTxnSummariesLocked(); err != nil {
		return err
	}
	for i, s := range slices.Backward(o.segments) {
		leavesOnlyRemote := i == 0 && o.LogStart < s.BaseOffset()
		if leavesOnlyRemote {
			// The producer state of the remote records is about to be removed. After a crash, the missing epochs tell
			// RestartIncomplete that the log must not continue after those records.
			l.epochs.Clear()
			if err := l.syncEpochsSoon(); err != nil {
				return err
			}
		}
		// A segment at the log end has no records whose removal could look like a loss.
		if s.BaseOffset() < o.End {
			if err := l.removeEndSourcesLocked(o.segments[:i], s.BaseOffset()); err != nil {
				return err
			}
		}
		if err := dispose(l.dirLocked(), []*segment.Segment{s}); err != nil {
			return err
		}
	}
	if err := l.txns.Clear(l.txnViewLocked()); err != nil {
		return err
	}
	l.epochs.Clear()
	// The loop has kept the snapshots up to the first base offset. They would give the new log the old one's producers.
	if len(l.mu.snapshots.Offsets) > 0 {
		return l.removeEndSourcesLocked(nil, -1)
	}
	return errors.Join(l.storeLossesLocked(nil), l.syncEpochsSoon())
}

// retire renames the files of segments that have left the log to .deleted, one by one in the given order and each
// durably. They are removed after file.delete.delay.ms, so running reads can finish.
func (l *Log) retire(dir string, segments []*segment.Segment) error {
	for _, s := range segments {
		if err := s.ChangeSuffix("", segment.DeletedSuffix); err != nil {
			return err
		}
		// Renames can reach the disk in any order. A crash could otherwise leave a gap between the remaining segments.
		if err := l.fs.SyncDir(dir); err != nil {
			return err
		}
	}
	l.removeLater(segments)
	return nil
}

// releaseLater calls release for each segment after file.delete.delay.ms, once no CleanerView or sync uses its files.
func (l *Log) releaseLater(segments []*segment.Segment, release func(*segment.Segment) error) {
	if len(segments) == 0 {
		return
	}
	delay := time.Duration(l.config.Load().FileDeleteDelayMs) * time.Millisecond
	l.countSegments(len(segments))
	remove := func() {
		defer l.countSegments(-len(segments))
		l.flush.await() // a running sync may still use the segments
		for _, s := range segments {
			if err := release(s); err != nil {
				l.logger.Warn("cannot remove the files of a deleted segment", "partition", l.partition, "err", err)
			}
		}
	}
	l.deleteLater(delay, func() { l.pins.whenFree(remove) })
}
