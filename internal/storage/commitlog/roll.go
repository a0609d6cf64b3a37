package commitlog

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// A rollInput has the values that decide whether the log must roll before a set is appended.
type rollInput struct {
	size, setSize  int64
	indexFull      bool
	margin         bool  // see isMargin
	base, last     int64 // base of the segment, last offset of the set
	first, largest int64 // largest timestamps of the first batch and of the set; negative or MaxInt64 if none
	created, now   time.Time
	maxSegmentMs   int64 // segment.ms or less, minus the jitter
	maxSegmentSize int64
}

// The reasons for a roll that come from the topic's config. Such a roll can be postponed; see segmentmemory.go.
const (
	rollForSize  = "segment.bytes"
	rollForTime  = "segment.ms"
	rollForIndex = "index full"
)

// mustRoll returns the reason for a roll, or "" if there is none. An empty segment is rolled only if the offsets do not
// fit, because a new one would be no better otherwise.
func (q rollInput) mustRoll() string {
	switch delta := q.last - q.base; {
	case delta < 0 || delta > math.MaxInt32: // the indexes store offsets as 32 bits, relative to the base
		return "offset range"
	case q.size == 0:
		return ""
	case q.margin:
		return "reserved offsets"
	case q.size > q.maxSegmentSize-q.setSize:
		return rollForSize
	case q.waitedMs() > q.maxSegmentMs:
		return rollForTime
	case q.indexFull:
		return rollForIndex
	}
	return ""
}

// hasTimestamps reports whether the age of the segment follows from its records, so that now is not needed.
func (q rollInput) hasTimestamps() bool { return q.first >= 0 && q.first != math.MaxInt64 }

// waitedMs returns the age of the segment by its record timestamps, or by the clock if it has none.
func (q rollInput) waitedMs() int64 {
	if q.hasTimestamps() {
		return q.largest - q.first
	}
	return q.now.Sub(q.created).Milliseconds()
}

// maybeRollLocked rolls the log if that is necessary before s is appended.
func (l *Log) maybeRollLocked(s *stampedSet, c *Config) error {
	active := l.offsets.Load().active()
	// A follower may have rolled to a base offset above the log end, for a batch that it then failed to append. No
	// segment can take the offsets in between. The reopened log ends at that base offset, as it would after a restart.
	if s.first < active.BaseOffset() {
		return l.fail("append", fmt.Errorf("offset %d is below the empty segment %d that a failed append has left",
			s.first, active.BaseOffset()))
	}
	first, err := active.FirstTimestamp()
	switch vfs.FaultOf(err) {
	case vfs.NoFault:
	case vfs.ValueFault:
		first = -1 // the batch is corrupt, so the age is measured by the clock
	default:
		return l.stepError("read first batch", err)
	}
	q := rollInput{
		size:           active.Size(),
		setSize:        int64(len(s.bytes)),
		indexFull:      active.IndexFull(),
		margin:         isMargin(int64(len(s.bytes)), s.last+1-s.first),
		base:           active.BaseOffset(),
		last:           s.last,
		first:          first,
		largest:        s.maxTimestamp,
		created:        l.mu.created,
		maxSegmentMs:   c.maxSegmentMs() - l.mu.jitterMs,
		maxSegmentSize: int64(c.SegmentBytes),
	}
	if !q.hasTimestamps() {
		q.now = l.now()
	}
	reason := q.mustRoll()
	isByConfig := reason == rollForSize || reason == rollForTime || reason == rollForIndex
	if reason == "" || isByConfig && l.postponesRollLocked(c) {
		return nil
	}
	return l.rollLocked(l.rollBaseLocked(s), reason, c)
}

// rollBaseLocked returns the base offset for a new segment that starts with s. That is the end of the previous segment,
// so that a gap between two segments always means a loss. Only if the offsets would not fit is it the first offset of s
// (KAFKA-4451).
func (l *Log) rollBaseLocked(s *stampedSet) int64 {
	base := l.offsets.data.Load()
	nameIsTaken := base <= l.offsets.Load().active().BaseOffset() // the active segment has no batch
	if nameIsTaken || s.last-base > math.MaxInt32 {
		return s.first
	}
	return base
}

// Roll starts a new segment at the log end, if the active one is not empty.
func (l *Log) Roll() error {
	if err := l.prepare(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.unlockRolled()
	if err := l.usableLocked(); err != nil {
		return err
	}
	o := l.offsets.Load()
	if o.active().Size() == 0 {
		return nil
	}
	return l.rollLocked(l.offsets.data.Load(), "requested", l.config.Load())
}

// rollForRetention is the reason of a roll after which all older segments are deleted.
const rollForRetention = "retention"

// rollLocked seals the active segment and starts a new one at base. The sealed segment is synced in the background.
// A durable log first makes its records durable. If the disk is full, the log is unchanged.
func (l *Log) rollLocked(base int64, reason string, c *Config) error {
	old := l.offsets.Load()
	if active := old.active(); base <= active.BaseOffset() {
		return l.fail("roll", invariant.Violation("new segment at %d, active one at %d", base, active.BaseOffset()))
	}
	// The indexes and the producer snapshot of batches that are about to be deleted must not keep a disk full.
	dispensable := func(err error) bool { return reason == rollForRetention && vfs.IsFull(err) }
	if err := old.active().Seal(); err != nil && !dispensable(err) {
		return l.stepError("seal segment", err)
	}
	if c.durable() && l.SyncedEnd() < base {
		if err := l.syncBeforeRollLocked(old.active()); err != nil {
			return err
		}
	}
	s, err := l.createLocked(base, c)
	if err != nil {
		return l.stepError("create segment", err)
	}
	before := l.mu.producers.End
	l.mu.producers.End = base
	err = l.mu.snapshots.Write(l.mu.producers)
	if dispensable(err) {
		err = l.mu.snapshots.Discard(base)
	}
	if err != nil {
		l.mu.producers.End = before
		// If the new file stayed, the old segment would grow past its base offset.
		if undo := errors.Join(s.Remove(), l.mu.snapshots.Discard(base)); undo != nil {
			return l.fail("undo a roll", undo)
		}
		return l.stepError("write producer snapshot", err)
	}
	l.mu.producers.End = max(before, base) // the log end, even if a truncation left a gap
	l.mu.unsynced = append(l.mu.unsynced, old.active())
	old.active().EnableQuarantine(base)
	next := l.offsets.next()
	// Readers of the old list do not see the new element, and whatever shortens the list at its end copies it.
	next.segments = append(old.segments, s)
	next.end = segment.Place{Offset: old.End, Segment: s, Position: 0}
	l.txns.Sealed(next.segments, old.active(), l.mu.producers.OpenTxns())
	l.publishSegmentsLocked(next)
	l.commits().forget()
	l.logger.Debug("log rolled", "partition", l.partition, "base", base, "reason", reason)
	l.mu.needsIndexFiles = true
	l.runLater(func() { _ = l.flushSealed() }) // a failed sync fails the log, so the error is not lost
	return nil
}

// syncBeforeRollLocked syncs the last records of the active segment. A power loss must tear only the last segment of a
// durable log, because recovery quarantines what the others lack.
func (l *Log) syncBeforeRollLocked(s *segment.Segment) error {
	isOnlyRest := l.commits().reaches(s)
	err := s.WriteBack()
	if err == nil && !isOnlyRest {
		err = s.SyncName()
	}
	if vfs.FaultOf(err) == vfs.ProcessFault { // out of descriptors
		return l.stepError("sync sealed segment", err)
	}
	if err != nil {
		return l.fail("sync sealed segment", err)
	}
	// The kernel reports a failed write only once. A concurrent flush may have got that report, and fails the log before
	// it ends.
	isCertain := !l.flush.running.Load() && l.Failed() == nil
	if isOnlyRest && isCertain && !l.newDir.Load() && !l.epochs.Misleads() {
		l.offsets.raiseSyncedEnd(l.offsets.data.Load())
	}
	return nil
}

// unlockRolled releases the append lock after an operation that may have rolled the log. It then creates the index
// files of the new segment, so that other appends do not wait for that.
func (l *Log) unlockRolled() {
	needsIndexFiles := l.mu.needsIndexFiles
	active := l.offsets.Load().active()
	l.mu.needsIndexFiles = false
	l.unlockOrHandOver()
	if needsIndexFiles {
		_ = active.MakeIndexFiles() // writing the first entries retries this and reports the error
	}
}

// createCompleteLocked creates an empty active segment with its index files.
func (l *Log) createCompleteLocked(base int64, c *Config) (*segment.Segment, error) {
	s, err := l.createLocked(base, c)
	if err != nil {
		return nil, err
	}
	if err := s.MakeIndexFiles(); err != nil {
		return nil, errors.Join(err, s.Remove())
	}
	return s, nil
}

// createLocked creates an empty active segment without index files.
func (l *Log) createLocked(base int64, c *Config) (*segment.Segment, error) {
	s, err := segment.Create(l.fs, l.dirLocked(), base, l.segmentConfig(c), l.now())
	if err != nil {
		return nil, err
	}
	s.OnCorruption(l.logCorruption)
	l.startSegmentLocked(base, c)
	l.mu.newSegment = true
	return s, nil
}
