package cleaner

import (
	"fmt"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/compaction"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A logLayout holds the offsets and segments of a log that determine whether it needs cleaning.
type logLayout struct {
	logStart, lastStable, highWatermark, end int64
	segments                                 []segmentInfo // oldest first; the last one is active
}

// A segmentInfo describes a segment with offsets [base, next). Its timestamps, in ms, are functions because they may
// have to be read from disk; they are called only when a rule needs them.
type segmentInfo struct {
	base, next, bytes int64
	largest           func() (int64, error) // largest timestamp, or the file's modification time
	first             func() (int64, error) // timestamp of the first batch; at most 0, or MaxInt64, if there is none
}

// A Limit names the reason why a cleaning cannot go past the first uncleanable offset.
type Limit string

const (
	LimitActive        Limit = "active segment"
	LimitTransaction   Limit = "open transaction"
	LimitHighWatermark Limit = "high watermark"
	LimitMinLag        Limit = "min.compaction.lag.ms"
)

// An assessment describes the range that a cleaning of a log would cover, and whether a cleaning is due.
type assessment struct {
	firstDirty, firstUncleanable int64
	limit                        Limit // what determined firstUncleanable
	corrected                    bool  // the checkpoint is outside the log, so firstDirty is the log start offset

	cleanBytes     int64 // below firstDirty
	cleanableBytes int64 // dirty bytes that a cleaning would process
	heldBytes      int64 // at or above firstUncleanable

	ratio     float64
	overdueAt time.Time // when max.compaction.lag.ms expires; zero means never
	overdue   bool
	eligible  bool
}

// noCheckpoint stands for the checkpoint of a log that was never cleaned.
const noCheckpoint = -1

// assess decides whether a log is due for cleaning (internal/storage/cleaner/doc.go). checkpoint is the offset at which
// its last cleaning ended.
func assess(s *logLayout, checkpoint int64, c *commitlog.Config, now time.Time) (assessment, error) {
	a := assessment{firstDirty: checkpoint}
	if checkpoint < s.logStart || checkpoint > s.end {
		// The log start is always safe, because cleaning a range again only repeats work.
		a.firstDirty = s.logStart
		a.corrected = checkpoint != noCheckpoint
	}
	if err := a.setLimit(s, c, now); err != nil {
		return a, err
	}
	a.setSizes(s)
	if invariant.Enabled() {
		invariant.Assert(a.checkRange(s))
	}
	if err := a.setDue(s, c); err != nil {
		return a, err
	}
	isPastMaxLag := !a.overdueAt.IsZero() && a.overdueAt.Before(now)
	a.overdue = isPastMaxLag && a.cleanableBytes > 0 // the old segment may be held back
	a.eligible = a.overdue || a.ratio > c.MinCleanableRatio
	return a, nil
}

// checkRange checks that a cleaning of the assessed range would cover some offsets, and only stable ones.
func (a *assessment) checkRange(s *logLayout) error {
	isValid := a.firstDirty < a.firstUncleanable && a.firstUncleanable <= s.lastStable
	if a.cleanableBytes > 0 && !isValid {
		return fmt.Errorf("cleanable offsets are [%d, %d), with the last stable offset %d",
			a.firstDirty, a.firstUncleanable, s.lastStable)
	}
	return nil
}

// setSizes sets the sizes of the ranges and the dirty ratio. If a round has ended inside a segment, that segment counts
// as both clean and cleanable.
func (a *assessment) setSizes(s *logLayout) {
	for _, seg := range s.segments {
		if seg.base < a.firstDirty {
			a.cleanBytes += seg.bytes
		}
		if seg.next > a.firstDirty && seg.base < a.firstUncleanable {
			a.cleanableBytes += seg.bytes
		}
		if seg.base >= a.firstUncleanable {
			a.heldBytes += seg.bytes
		}
	}
	if total := a.cleanBytes + a.cleanableBytes; total > 0 {
		a.ratio = float64(a.cleanableBytes) / float64(total)
	}
}

// setLimit sets the first uncleanable offset: the base offset of the first segment that is active, contains the last
// stable offset, or is younger than min.compaction.lag.ms.
func (a *assessment) setLimit(s *logLayout, c *commitlog.Config, now time.Time) error {
	sealed := s.sealed()
	active := s.active()
	offset := active.base
	a.limit = LimitActive
	if s.lastStable < offset {
		offset = s.lastStable
		a.limit = LimitTransaction
		if s.lastStable == s.highWatermark {
			a.limit = LimitHighWatermark
		}
	}
	young, err := firstYoung(sealed, a.firstDirty, c.MinCompactionLagMs, now)
	if err != nil {
		return err
	}
	if young < offset {
		offset = young
		a.limit = LimitMinLag
	}
	offset = max(offset, a.firstDirty)
	// Round down to a base offset, because a cleaning replaces whole segments.
	a.firstUncleanable = active.base
	for _, seg := range sealed {
		if offset < seg.next {
			a.firstUncleanable = seg.base
			break
		}
	}
	return nil
}

// firstYoung returns the base offset of the first dirty segment that has a record younger than min.compaction.lag.ms,
// or MaxInt64 if there is none.
func firstYoung(sealed []segmentInfo, firstDirty, lagMs int64, now time.Time) (int64, error) {
	if lagMs <= 0 {
		return math.MaxInt64, nil
	}
	for _, seg := range sealed {
		if seg.next <= firstDirty {
			continue
		}
		largest, err := seg.largest()
		if err != nil {
			return 0, err
		}
		if largest > now.UnixMilli()-lagMs {
			return seg.base, nil
		}
	}
	return math.MaxInt64, nil
}

// setDue computes when the oldest dirty segment exceeds max.compaction.lag.ms.
func (a *assessment) setDue(s *logLayout, c *commitlog.Config) error {
	lag := max(c.MaxCompactionLagMs, 0)
	if lag == math.MaxInt64 {
		return nil // there is no limit, so no timestamp has to be read from disk
	}
	earliest := int64(math.MaxInt64)
	for _, seg := range s.sealed() {
		if seg.next <= a.firstDirty {
			continue
		}
		first, err := seg.first()
		if err != nil {
			return err
		}
		if first > 0 {
			earliest = min(earliest, first)
		}
	}
	if earliest < math.MaxInt64-lag { // false if there is no timestamp, or if the sum would overflow
		a.overdueAt = time.UnixMilli(earliest + lag)
	}
	return nil
}

func (s *logLayout) sealed() []segmentInfo { return s.segments[:len(s.segments)-1] }
func (s *logLayout) active() *segmentInfo  { return &s.segments[len(s.segments)-1] }

// plan returns the compaction plan for the assessed range.
func (a *assessment) plan() compaction.Plan {
	return compaction.Plan{
		FirstDirty:       a.firstDirty,
		FirstUncleanable: a.firstUncleanable,
		CleanedBytes:     a.cleanBytes,
		DirtyBytes:       a.cleanableBytes,
	}
}

// assessForced is like assess, for a cleaning that an operator requested. If nothing is dirty, it covers the whole log
// again, to remove expired tombstones and markers. There is nothing to clean if cleanableBytes is 0.
func assessForced(s *logLayout, checkpoint int64, c *commitlog.Config, now time.Time) (assessment, error) {
	a, err := assess(s, checkpoint, c, now)
	if err != nil || a.cleanableBytes > 0 {
		return a, err
	}
	return assess(s, noCheckpoint, c, now)
}

// missingBytes returns how many more bytes must become cleanable before the dirty ratio exceeds minRatio.
func (a *assessment) missingBytes(minRatio float64) int64 {
	if a.eligible || minRatio >= 1 {
		return 0
	}
	// Solves (cleanable + missing) / (clean + cleanable + missing) = minRatio.
	missing := (minRatio*float64(a.cleanBytes+a.cleanableBytes) - float64(a.cleanableBytes)) / (1 - minRatio)
	return int64(missing) + 1
}
