package commitlog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// CopyCorruptRange extends l, a copy of from, past the quarantined range that a read at the end of the copy reported as
// err. The copy gets the same bytes, quarantines the same offsets, and starts a new segment after them. It returns the
// number of bytes copied, at least 1. If from has not quarantined the range yet, CopyCorruptRange only makes it do so,
// and the next read reports the range.
func (l *Log) CopyCorruptRange(from *Log, err error) (int, error) {
	met, ok := errors.AsType[*segment.CorruptError](err)
	if !ok || met.End == 0 { // only the error for a quarantined range has an end
		return from.findCorruption(l.Offsets().End, err)
	}
	s, d, ok := from.corruptRangeOf(met)
	if !ok {
		return 0, err // the range has been repaired or deleted
	}
	if err := from.prepareCopy(s, d); err != nil {
		return 0, err
	}
	snapshots := from.snapshotsNow()
	if err := l.prepare(); err != nil {
		return 0, err
	}
	if err := l.checkDiskSpace(); err != nil {
		return 0, err
	}
	l.files.Lock()
	defer l.files.Unlock()
	if err := l.leaveJournal(); err != nil {
		return 0, err
	}
	defer l.rejoinJournal()
	l.mu.Lock()
	defer l.unlockRolled()
	if err := l.usableLocked(); err != nil {
		return 0, err
	}
	end := l.offsets.Load().End
	if err := l.copyRangeLocked(s, d, &snapshots); err != nil {
		return 0, errors.Join(l.stepError("copy corrupt range", err), l.truncateLocked(end, l.retire))
	}
	o := l.offsets.Load()
	source := from.offsets.Load()
	copied := o.segments[max(0, o.floor(d.End-1))]
	i := slices.Index(source.segments, s)
	// Retention uses the file time of a segment without a valid batch, so the move would restart its retention.
	hasNoValidBatch := copied.Size() <= d.Size
	if i >= 0 && hasNoValidBatch {
		l.backdate(copied, source, i)
	}
	return int(max(d.Size, 1)), nil
}

// findCorruption scrubs the segments around offset to quarantine the corruption that a read reported as err.
func (l *Log) findCorruption(offset int64, err error) (int, error) {
	o := l.Offsets()
	for _, s := range o.segments[max(0, o.floor(offset)):] {
		if s == o.active() { // a scrub of the active segment covers only the bytes from before Open
			if err := l.Roll(); err != nil {
				return 0, err
			}
		}
		if found, err := s.Scrub(nil); err != nil || found {
			return 1, err
		}
		// The read has ended in this segment, so later ones cannot have caused its error.
		if next, err := s.NextOffset(); err == nil && next > offset {
			break
		}
	}
	return 0, err
}

// prepareCopy resolves the transactions of s and checks that the bytes of the range can be read. It runs before the
// copy is changed, because a later error would be blamed on the copy.
func (l *Log) prepareCopy(s *segment.Segment, d segment.Damage) error {
	err := l.txns.Verify((*txnLog)(l), s)
	if err == nil {
		err = s.ReadCorruptRange(d, func([]byte, int64) error { return nil })
	}
	if err != nil {
		return fmt.Errorf("%v: %w", l.partition, err)
	}
	return nil
}

// corruptRangeOf returns the quarantined range that a read error refers to, and its segment.
func (l *Log) corruptRangeOf(met *segment.CorruptError) (*segment.Segment, segment.Damage, bool) {
	for _, s := range l.Offsets().segments {
		for _, d := range s.CorruptRanges() {
			if d.First == met.Offset && d.End == met.End {
				return s, d, true
			}
		}
	}
	return nil, segment.Damage{}, false
}

// snapshotsNow returns the producer snapshots for reading without the lock.
func (l *Log) snapshotsNow() producer.Snapshots {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.snapshots.Within(l.ReplayBudget())
}

func (l *Log) copyRangeLocked(from *segment.Segment, d segment.Damage, snapshots *producer.Snapshots) error {
	o := l.offsets.Load()
	c := l.config.Load()
	if d.First < o.End { // the copy starts inside the range, so it gets the offsets but no bytes
		d.First = o.End
		d.Size = 0
	}
	active := o.active()
	tooLarge := active.Size() > 0 && active.Size()+d.Size > int64(c.SegmentBytes)
	begins := d.First == from.BaseOffset() // keeps the range apart from the previous segment's indexes
	followsGap := d.First > o.End          // after a restart, the range would otherwise include the gap
	needsNewSegment := tooLarge || begins || followsGap
	if d.First > active.BaseOffset() && needsNewSegment { // the active segment may already start at the range
		if err := l.rollLocked(d.First, "corrupt range", c); err != nil {
			return err
		}
		active = l.offsets.Load().active()
	}
	if err := l.appendRangeLocked(active, from, d, snapshots); err != nil {
		return err
	}
	// Bytes that were appended to the same file could make the corrupt ones look like a complete batch.
	return l.rollLocked(d.End, "corrupt range", c)
}

// appendRangeLocked appends a corrupt range to the active segment, and applies it to the producer state as recovery
// would.
func (l *Log) appendRangeLocked(active, from *segment.Segment, d segment.Damage, snapshots *producer.Snapshots) error {
	aborted, _, err := from.StoredAborted()
	if err != nil {
		return err
	}
	if err := l.txns.PrepareWrite(l.txnViewLocked(), active); err != nil {
		return err
	}
	if d.Size == 0 { // without bytes, only gregor-losses tells the range from a gap that compaction has left
		if err := l.addLossLocked(checkpoint.Loss{First: d.First, End: d.End}); err != nil {
			return err
		}
	}
	if err := active.AppendCorruptRange(from, d); err != nil {
		return err
	}
	l.offsets.data.Store(d.End)
	next := l.offsets.next()
	next.end = segment.Place{Offset: d.End, Segment: active, Position: active.Size()}
	l.offsets.publish(next, l.mu.producers)
	copied := active.CorruptRanges()
	t, ended, err := l.mu.producers.ApplyCorruptRange(active, copied[len(copied)-1], aborted)
	if ended {
		l.mu.producers.Complete(t) // CopyStateFrom updates the transaction index
	}
	if err == nil {
		err = snapshots.ResumeOpen(d.End, l.mu.producers)
	}
	return err
}

// addLossLocked records a loss at the end of the log. It replaces entries that an earlier, failed copy left.
func (l *Log) addLossLocked(lost checkpoint.Loss) error {
	list := slices.DeleteFunc(l.mu.losses.Table().Lost, func(had checkpoint.Loss) bool { return had.End > lost.First })
	return l.storeLossesLocked(append(list, lost))
}

// CopyStateFrom gives a complete copy of a log the state that its batches cannot show: producers whose records are
// deleted or corrupt, leader epochs, and the outcomes of transactions. Neither log may be appended to in the meantime.
func (l *Log) CopyStateFrom(from *Log) error {
	epochs := from.verifiedEpochs()
	from.mu.Lock()
	producers := from.mu.producers.Clone()
	from.mu.Unlock()
	l.mu.Lock()
	defer l.unlockRolled()
	if err := l.usableLocked(); err != nil {
		return err
	}
	l.epochs.CopyFrom(epochs)
	l.gaps.Store(from.gaps.Load())
	l.replaceProducersLocked(producers)
	next := l.offsets.next()
	if l.Tiered() {
		// The copy has only the local records, but the remote ones belong to it too.
		next.LogStart = min(next.LogStart, from.Offsets().LogStart)
		l.retention.Store(from.retention.Load())
		l.uploaded.Store(from.uploaded.Load())
	}
	l.offsets.publish(next, l.mu.producers)
	if err := l.txns.CopyFrom(l.txnViewLocked(), from.txns.Recorded(), from.Offsets().segments); err != nil {
		return err
	}
	return l.snapshotProducersLocked()
}

// snapshotProducersLocked writes a producer snapshot that the next startup will use. After a crash, recovery uses only
// a snapshot at a base offset, so this may roll the log.
func (l *Log) snapshotProducersLocked() error {
	// A snapshot that is already there has the old state, and Write would not replace it.
	if err := l.mu.snapshots.Remove(l.offsets.data.Load()); err != nil {
		return err
	}
	switch {
	case l.mu.producers.Len() == 0:
		return nil
	case l.offsets.Load().active().Size() > 0:
		return l.rollLocked(l.offsets.data.Load(), "producer snapshot of a copy", l.config.Load())
	}
	l.mu.producers.End = l.offsets.data.Load()
	return l.mu.snapshots.Write(l.mu.producers)
}
