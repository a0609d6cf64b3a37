package commitlog

import (
	"sync/atomic"
	"time"
)

// A retentionState has what only tiered logs and those with old timestamps need.
type retentionState struct {
	localLimit            atomic.Pointer[func(wanted int64) int64] // see LimitLocalRetention
	lateLocal, lateRemote atomic.Pointer[LateSegment]              // see OldestLate
}

// retentionState returns the state of the log, which it creates at the first call.
func (l *Log) retentionState() *retentionState {
	if l.retention.Load() == nil {
		l.retention.CompareAndSwap(nil, new(retentionState))
	}
	return l.retention.Load()
}

// A retentionInfo is what the retention rules need to know about a segment.
type retentionInfo struct {
	base, end int64 // offsets [base, end): end is the next segment's base, or the log end
	size      int64
	largest   int64 // largest timestamp, or the file's time if it has none, in ms
	arrived   int64 // see Age
	last      bool  // it is the active segment
}

func (s retentionInfo) age() Age { return Age{Largest: s.largest, Arrived: s.arrived} }

// isUnusedActive reports whether a segment is the active one, and has nothing that could expire.
func (s retentionInfo) isUnusedActive() bool {
	// Another empty segment of the same name would have to replace an empty one.
	return s.last && (s.size == 0 || isMargin(s.size, s.end-s.base))
}

// expired returns how many of the oldest segments to delete, and the last rule that added any. The rules run in Kafka's
// order: log start offset, size, time. Each stops at the first segment that it keeps. Segments that reach above the
// high watermark are kept, and so is an unused active segment.
func expired(
	segments []retentionInfo,
	c *Config,
	logStart, highWatermark int64,
	now time.Time,
) (count int, reason string) {
	deletable := func(s retentionInfo) bool {
		committed := s.end <= highWatermark // otherwise the log start would pass the high watermark
		return committed && !s.isUnusedActive()
	}
	belowStart := func(s retentionInfo) bool { return !s.last && s.end <= logStart }
	for count < len(segments) && belowStart(segments[count]) && deletable(segments[count]) {
		count, reason = count+1, "log start offset"
	}
	if !c.Delete { // a log that is only compacted has no size or time limit
		return count, reason
	}
	if n := beyondSize(segments[count:], c.RetentionBytes, deletable); n > 0 {
		count, reason = count+n, "retention.bytes"
	}
	if n := beyondTime(segments[count:], c.RetentionMs, now, Age.Expired, deletable); n > 0 {
		count, reason = count+n, "retention.ms"
	}
	return count, reason
}

// beyondSize counts the segments that can be deleted while at least limit bytes remain.
func beyondSize(segments []retentionInfo, limit int64, deletable func(retentionInfo) bool) (count int) {
	if limit < 0 {
		return 0
	}
	surplus := -limit
	for _, s := range segments {
		surplus += s.size
	}
	if surplus < 0 {
		return 0
	}
	for _, s := range segments {
		surplus -= s.size
		// Skipping a segment and deleting a later one would leave a gap in the log.
		if surplus < 0 || !deletable(s) {
			break
		}
		count++
	}
	return count
}

// beyondTime counts the segments that are too old by the given rule. A timestamp in the future keeps its segment and all
// later ones.
func beyondTime(
	segments []retentionInfo,
	retentionMs int64,
	now time.Time,
	tooOld func(Age, int64, time.Time) bool,
	deletable func(retentionInfo) bool,
) (count int) {
	for _, s := range segments {
		withinRetention := !tooOld(s.age(), retentionMs, now)
		// Skipping a segment and deleting a later one would leave a gap in the log.
		if withinRetention || !deletable(s) {
			break
		}
		count++
	}
	return count
}
