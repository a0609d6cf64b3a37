package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// ErrSegmentsChanged means that the log has changed since a view of it was taken, so that work based on the view is
// invalid. The caller should retry with a new view.
var ErrSegmentsChanged = txnindex.ErrSegmentsChanged

// CreateCleaned creates an empty segment with the suffix .cleaned, replacing any that an earlier attempt left. The
// caller must pass it to ReplaceSegments or remove it.
func (l *Log) CreateCleaned(base int64) (*segment.Segment, error) {
	c := l.segmentConfig(l.config.Load())
	c.Suffix = segment.CleanedSuffix
	c.Preallocate = 0
	dir := l.Dir()
	s, err := segment.Create(l.fs, dir, base, c, l.now())
	if !errors.Is(err, fs.ErrExist) {
		return s, err
	}
	old, err := segment.Open(l.fs, dir, base, c)
	if err != nil {
		return nil, err
	}
	if err := old.Remove(); err != nil {
		return nil, err
	}
	return segment.Create(l.fs, dir, base, c, l.now())
}

// ReplaceSegments replaces old, a run of adjacent segments of the view, by cleaned. Those must come from CreateCleaned
// and be sealed and flushed. Both lists are sorted and start at the same base offset. After a crash at any step, the
// next Open either completes or undoes the replacement:
//
//	 old        cleaned
//	.log       .cleaned     the output is complete and on disk
//	.log       .swap        renamed from the highest base offset down; from here on it will be completed
//	.deleted   .swap        removed after file.delete.delay.ms, so running reads can finish
//	.deleted   .log
//
// After ErrSegmentsChanged or a *DiskFullError the log is unchanged, and the caller must remove cleaned. Other errors
// fail the log.
func (l *Log) ReplaceSegments(v *CleanerView, cleaned, old []*segment.Segment) error {
	if err := l.prepare(); err != nil {
		return err
	}
	l.files.Lock()
	defer l.files.Unlock()
	if err := l.leaveJournal(); err != nil {
		return err
	}
	defer l.rejoinJournal()
	var err error
	// Run in place of a sync, so that no sync uses the old names and the directory is not renamed in between.
	if e := l.syncOnce(func() error {
		err = l.replace(v, cleaned, old)
		return nil
	}); e != nil {
		return e
	}
	return err
}

func (l *Log) replace(v *CleanerView, cleaned, old []*segment.Segment) error {
	if err := l.replaceable(v, cleaned, old); err != nil {
		return err
	}
	dir := l.Dir()
	if err := l.unlistReplaced(dir, old); err != nil {
		return err
	}
	if err := l.stage(dir, cleaned); err != nil {
		return err
	}
	l.publish(cleaned, old)
	// A producer snapshot stays useful only where a segment still starts.
	merged := slices.DeleteFunc(slices.Clone(old), func(s *segment.Segment) bool {
		return slices.ContainsFunc(cleaned, func(c *segment.Segment) bool { return c.BaseOffset() == s.BaseOffset() })
	})
	if err := l.removeSnapshotsOf(merged); err != nil {
		return err
	}
	for _, s := range old {
		if err := s.ChangeSuffix("", segment.DeletedSuffix); err != nil {
			return l.fail("replace segments", err)
		}
	}
	// Once the .swap files are gone, nothing tells recovery to delete the old segments.
	if err := l.fs.SyncDir(dir); err != nil {
		return l.fail("replace segments", err)
	}
	l.removeLater(old)
	for _, s := range cleaned {
		if err := s.ChangeSuffix(segment.SwapSuffix, ""); err != nil {
			return l.fail("replace segments", err)
		}
		// One at a time, because recovery would take a .log file between two .swap files for an old segment.
		if err := l.fs.SyncDir(dir); err != nil {
			return l.fail("replace segments", err)
		}
	}
	l.logger.Debug("segments replaced",
		"partition", l.partition,
		"base", old[0].BaseOffset(),
		"segments", len(old),
		"by", len(cleaned))
	return nil
}

// replaceable checks that the log still has the segments from which cleaned was made. Any truncation counts as a
// change, because the truncated records may be the reason why others were dropped.
func (l *Log) replaceable(v *CleanerView, cleaned, old []*segment.Segment) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usableLocked(); err != nil {
		return err
	}
	o := l.offsets.Load()
	i := slices.Index(o.segments, old[0])
	stillSealed := i >= 0 && i+len(old) < len(o.segments) && slices.Equal(o.segments[i:i+len(old)], old)
	if l.mu.truncations != v.truncations || !stillSealed {
		return fmt.Errorf("%v: %w", l.partition, ErrSegmentsChanged)
	}
	sameStart := cleaned[0].BaseOffset() == old[0].BaseOffset()
	if !sameStart || cleaned[len(cleaned)-1].BaseOffset() >= o.segments[i+len(old)].BaseOffset() {
		return l.fail("replace segments", invariant.Violation("cleaned segments do not fit in the place of the old ones"))
	}
	return nil
}

// stage renames the output to .swap, which marks it as complete. After a failure it undoes the renames.
func (l *Log) stage(dir string, cleaned []*segment.Segment) (err error) {
	// Recovery discards a .swap file if a .cleaned file is at or below it, so the rename of the lowest one commits them
	// all.
	for _, s := range slices.Backward(cleaned) {
		if err = s.ChangeSuffix(segment.CleanedSuffix, segment.SwapSuffix); err == nil {
			err = l.fs.SyncDir(dir)
		}
		if err != nil {
			break
		}
	}
	if err == nil {
		return nil
	}
	var undo error // if a .swap file stays, the next startup may complete the replacement
	for _, s := range cleaned {
		undo = errors.Join(undo, s.ChangeSuffix(segment.SwapSuffix, segment.CleanedSuffix))
	}
	if undo = errors.Join(undo, l.fs.SyncDir(dir)); undo != nil {
		return l.fail("undo a swap", errors.Join(err, undo))
	}
	return l.stepError("swap in segments", err)
}

// publish makes the cleaned segments visible to readers, and forgets file positions in the old ones.
func (l *Log) publish(cleaned, old []*segment.Segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := l.offsets.next()
	i := slices.Index(next.segments, old[0])
	next.segments = slices.Concat(next.segments[:i], cleaned, next.segments[i+len(old):])
	for k, s := range cleaned {
		s.OnCorruption(l.logCorruption)
		s.EnableQuarantine(next.segments[i+k+1].BaseOffset())
	}
	if slices.Contains(old, next.highWatermark.Segment) {
		next.highWatermark = segment.Place{Offset: next.highWatermark.Offset}
	}
	l.offsets.clearRecent()
	l.mu.unsynced = slices.DeleteFunc(l.mu.unsynced, func(s *segment.Segment) bool { return slices.Contains(old, s) })
	l.txns.Replaced(next.segments, cleaned, old)
	l.publishSegmentsLocked(next)
}
