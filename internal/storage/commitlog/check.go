package commitlog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

// Check reads the whole log and reports every broken invariant. It checks the framing, checksums, offsets and indexes
// of each segment, the order of the segments, the published offsets, the leader epochs and the producer state.
// Quarantined ranges are not errors. The log must not change while it runs.
func (l *Log) Check() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.offsets.Load()
	errs := []error{o.checkOrder(), o.checkEnd(), l.epochs.Check(o.End)}
	for i, s := range o.segments {
		if err := s.Check(); err != nil {
			errs = append(errs, err)
			continue
		}
		end := o.End
		if i+1 < len(o.segments) {
			end = o.segments[i+1].BaseOffset()
		}
		if next, err := s.NextOffset(); err != nil {
			errs = append(errs, err)
		} else if next > end {
			errs = append(errs, fmt.Errorf("segment %d ends at offset %d, beyond the next base offset or log end %d",
				s.BaseOffset(), next, end))
		}
	}
	errs = append(errs, l.checkProducersLocked(o))
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%v: %w", l.partition, err)
	}
	return nil
}

func (o *Offsets) checkOrder() error {
	if o.LogStart > o.LastStable || o.LastStable > o.HighWatermark || o.HighWatermark > o.End {
		return fmt.Errorf("offsets out of order: log start %d, last stable %d, high watermark %d, end %d",
			o.LogStart, o.LastStable, o.HighWatermark, o.End)
	}
	for i := 1; i < len(o.segments); i++ {
		if o.segments[i-1].BaseOffset() >= o.segments[i].BaseOffset() {
			return fmt.Errorf("segments are out of order: %d follows %d",
				o.segments[i].BaseOffset(), o.segments[i-1].BaseOffset())
		}
	}
	return nil
}

// checkEnd holds only between operations, because a follower rolls to the base offset of a batch before it appends that
// batch.
func (o *Offsets) checkEnd() error {
	if o.End < o.ActiveBase() {
		return fmt.Errorf("log end offset %d is below the active segment %d", o.End, o.ActiveBase())
	}
	if active := o.active(); o.end.Segment != active || o.end.Position != active.Size() {
		return fmt.Errorf("log end is at byte %d, but the active segment has %d bytes", o.end.Position, active.Size())
	}
	return nil
}

// checkAppend states the invariant of every append: the set has no offset that the log has already assigned.
func (o *Offsets) checkAppend(s *stampedSet) error {
	if s.first < o.End {
		return fmt.Errorf("append of offsets %d to %d to a log that ends at %d", s.first, s.last, o.End)
	}
	return nil
}

// checkGapsPassed states the invariant of accepting gaps: the log then ends at or above the end of each pending gap
// that it still has, so that no new record gets the offset of a lost one.
func (o *Offsets) checkGapsPassed(holes []checkpoint.Loss, tail checkpoint.Loss) error {
	for _, g := range append(slices.Clip(holes), tail) {
		if g.End > o.End {
			return fmt.Errorf("gap [%d,%d) is accepted, but the log ends at %d", g.First, g.End, o.End)
		}
	}
	return nil
}

// checkCoverageLocked states the invariant of raising the recovery point: no sealed segment that is older than those of
// the job is still unsynced. It holds only if the log was not truncated during the job.
func (j *syncJob) checkCoverageLocked() error {
	sealedEnd := j.end
	if j.active != nil {
		sealedEnd = j.active.BaseOffset() // a roll during the job lists that segment again, for its indexes
	}
	for _, s := range j.log.mu.unsynced {
		if s.BaseOffset() < sealedEnd {
			return fmt.Errorf("recovery point rises to %d, but segment %d is not synced", j.end, s.BaseOffset())
		}
	}
	return nil
}

// checkDeletion states the invariant of deleting the count oldest segments of o: they are those that were selected in
// seen, and all their records were committed then. The high watermark of o does not count, because a follower may have
// lowered it since.
func (o *Offsets) checkDeletion(seen *Offsets, count int) error {
	if count == 0 {
		return nil
	}
	if !slices.Equal(o.segments[:count], seen.segments[:count]) {
		return fmt.Errorf("the %d oldest segments have changed since they were selected for deletion", count)
	}
	// A follower may have rolled to a base offset above the log end, for a batch that it then failed to append.
	end := min(o.segments[count].BaseOffset(), o.End)
	if end > seen.HighWatermark {
		return fmt.Errorf("deletion of the offsets below %d, but the high watermark was %d", end, seen.HighWatermark)
	}
	return nil
}

// checkLocalDeletion states the invariant of local retention: each segment that leaves the disk is below the log start
// offset or in remote storage. uploaded is the offset after the records that are known to be there.
func (o *Offsets) checkLocalDeletion(leaving []retentionInfo, uploaded int64) error {
	for _, s := range leaving {
		if s.end > max(o.LogStart, uploaded) {
			return fmt.Errorf("local retention deletes the only copy of [%d,%d): log start %d, uploaded below %d",
				s.base, s.end, o.LogStart, uploaded)
		}
	}
	return nil
}

// checkTruncationLocked states the invariant for removing the bytes from offset on: the published offsets, the recovery
// point, the leader epochs and the producer snapshots no longer show records there. Otherwise a reader would get
// removed bytes, or a crash would turn the truncation into a loss.
func (l *Log) checkTruncationLocked(offset int64) error {
	if end := l.offsets.Load().End; end > offset {
		return fmt.Errorf("truncation to %d, but readers see the log end %d", offset, end)
	}
	if synced := l.RecoveryPoint(); synced > offset {
		return fmt.Errorf("truncation to %d, but the recovery point is %d", offset, synced)
	}
	if e, ok := l.epochs.Latest(); ok && e.StartOffset >= offset {
		return fmt.Errorf("truncation to %d, but leader epoch %d starts at %d", offset, e.Epoch, e.StartOffset)
	}
	if slices.ContainsFunc(l.mu.snapshots.Offsets, func(at int64) bool { return at > offset }) {
		return fmt.Errorf("truncation to %d, but there are producer snapshots at %v", offset, l.mu.snapshots.Offsets)
	}
	return nil
}

// checkNothingLeftLocked states the invariant of a full truncation: the new log inherits no leader epoch and no
// producer snapshot from the old one, because it may use the same offsets for other records.
func (l *Log) checkNothingLeftLocked() error {
	epochs := l.epochs.Entries()
	snapshots := l.mu.snapshots.Offsets
	if len(epochs) > 0 || len(snapshots) > 0 {
		return fmt.Errorf("a full truncation has left leader epochs %v and producer snapshots %v", epochs, snapshots)
	}
	return nil
}

// checkStable states the invariant of an upload: the segment is sealed, and all its records are committed and in no
// open transaction. The remote copy may become the only one, and is never changed.
func (u *Upload) checkStable() error {
	v := u.view
	if u.Segment.End >= min(v.LastStable, v.Active().BaseOffset()) {
		return fmt.Errorf("upload of offsets %d to %d: last stable offset %d, active segment %d",
			u.Segment.Start, u.Segment.End, v.LastStable, v.Active().BaseOffset())
	}
	return nil
}

// checkProducersLocked compares the producer state with the batches.
func (l *Log) checkProducersLocked(o *Offsets) error {
	if end := l.mu.producers.End; end != o.End {
		return fmt.Errorf("producer state ends at offset %d, but the log ends at %d", end, o.End)
	}
	if len(l.txns.Recorded().List()) > 0 || len(l.Quarantine()) > 0 {
		return nil // the batches to compare with may be corrupt
	}
	return l.mu.producers.CheckAgainst(o.segments, o.LocalStart())
}
