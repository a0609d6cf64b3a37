package cleaner

import (
	"context"
	"errors"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Skip is the reason why a compacted log is not being cleaned now. The values appear in JSON output and metric
// labels.
type Skip string

// The reasons, in the order in which they are checked.
const (
	SkipBusy        Skip = "something is under way or it is paused"
	SkipUncleanable Skip = "uncleanable"
	SkipNothing     Skip = "nothing to clean below the active segment"
	SkipHeld        Skip = "what is dirty is held back"
	SkipRatio       Skip = "dirty ratio not above min.cleanable.dirty.ratio"
)

// A candidate is a compacted log with its assessment.
type candidate struct {
	log *commitlog.Log
	dir string
	assessment
}

func (c *candidate) partition() topic.Partition { return c.log.Partition() }

// A choice is the result of assessing all compacted logs.
type choice struct {
	at       time.Time
	best     *candidate // nil if no log is eligible
	skipped  map[Skip]int
	dirtiest float64       // the highest dirty ratio
	overdue  time.Duration // the longest time by which a log exceeds max.compaction.lag.ms

	// corrected holds, by directory, the new first dirty offsets of logs whose checkpoint was out of range.
	corrected map[string]map[topic.Partition]int64
}

// choose assesses all compacted logs and picks the one with the highest dirty ratio among those that are due.
func (m *Manager) choose(now time.Time) choice {
	found := choice{at: now, skipped: make(map[Skip]int), corrected: make(map[string]map[topic.Partition]int64)}
	for l, dir := range m.logs.Compacted() {
		hasCompactedRecords := l.Config().Compact && l.Size() > 0
		if !hasCompactedRecords || m.holds.Stops(hold.Compact, l.Partition().Topic) {
			continue
		}
		needsClock := l.Config().MinCompactionLagMs > 0 // to decide which records are old enough
		if needsClock && !l.TrustsClock() {
			found.skipped[SkipHeld]++
			continue
		}
		c, skip := m.assessLog(l, dir, now, layoutOf)
		if c != nil {
			found.record(c)
		}
		switch {
		case skip != "":
			found.skipped[skip]++
		case found.best == nil || c.ratio > found.best.ratio:
			found.best = c
		}
	}
	return found
}

// record adds an assessed log to the metrics and the corrections, whether or not it is due.
func (c *choice) record(assessed *candidate) {
	c.dirtiest = max(c.dirtiest, assessed.ratio)
	if assessed.overdue {
		c.overdue = max(c.overdue, c.at.Sub(assessed.overdueAt))
	}
	if assessed.corrected {
		c.correct(assessed.dir, assessed.partition(), assessed.firstDirty)
	}
}

func (c *choice) correct(dir string, p topic.Partition, offset int64) {
	if c.corrected[dir] == nil {
		c.corrected[dir] = make(map[topic.Partition]int64)
	}
	c.corrected[dir][p] = offset
}

// assessLog assesses one log. The candidate is nil if the log is busy, paused or uncleanable, or if reading it failed.
func (m *Manager) assessLog(
	l *commitlog.Log, dir string, now time.Time, layout func(*commitlog.Log) *logLayout,
) (*candidate, Skip) {
	p := l.Partition()
	if t, paused := m.states.running(p); t != nil || paused {
		return nil, SkipBusy
	}
	if m.uncleanable(dir, p) != nil {
		return nil, SkipUncleanable
	}
	c := &candidate{log: l, dir: dir}
	var err error
	s := layout(l)
	config := l.Config()
	if c.assessment, err = assess(s, m.checkpoints.get(dir, p), &config, now); err != nil {
		m.handleError(p, l, dir, err)
		return nil, SkipUncleanable
	}
	return c, c.skip(s)
}

// skip returns the reason why the log is not eligible, or "" if it is eligible.
func (a *assessment) skip(s *logLayout) Skip {
	switch {
	case a.eligible:
		return ""
	case a.cleanableBytes > 0:
		return SkipRatio
	case a.limit != LimitActive && a.firstDirty < s.active().base:
		return SkipHeld
	}
	return SkipNothing
}

// layoutOf returns the current layout of a log.
func layoutOf(l *commitlog.Log) *logLayout { return layoutWith(l, (*segment.Segment).LargestTimestamp) }

// confirmedLayoutOf is layoutOf for planning a cleaning, which must not remove records that are younger than
// min.compaction.lag.ms because of a stale time index. Its largest timestamps may read whole segments.
func confirmedLayoutOf(l *commitlog.Log) *logLayout {
	return layoutWith(l, (*segment.Segment).ConfirmedTimestamp)
}

func layoutWith(l *commitlog.Log, largest func(*segment.Segment) (int64, error)) *logLayout {
	o := l.Offsets()
	s := &logLayout{logStart: o.LogStart, lastStable: o.LastStable, highWatermark: o.HighWatermark, end: o.End}
	if hole, found := l.FirstHole(); found {
		// A follower gives up the records after a hole, so they must not replace earlier ones.
		s.lastStable = min(s.lastStable, hole)
		s.highWatermark = min(s.highWatermark, hole)
	}
	for _, seg := range o.CleanSegments() {
		s.segments = append(s.segments, segmentInfo{
			base: seg.BaseOffset(), next: seg.Next, bytes: seg.Bytes, first: seg.FirstTimestamp,
			largest: func() (int64, error) { return largest(seg.Segment) },
		})
	}
	return s
}

// correct rewrites checkpoint entries that were out of range, which happens after DeleteRecords or a crash (KAFKA-6266,
// KAFKA-8764, KAFKA-9826).
func (m *Manager) correct(corrected map[string]map[topic.Partition]int64) {
	for dir, offsets := range corrected {
		for p, offset := range offsets {
			m.logger.Debug("cleaner checkpoint is out of range; resetting the first dirty offset to the log start offset",
				"partition", p, "offset", offset)
		}
		if err := m.checkpoints.set(dir, offsets); err != nil {
			m.logs.FailSoon(dir, err)
		}
	}
}

// startNext begins a cleaning of the dirtiest log that is due, or returns nil if there is none.
func (m *Manager) startNext(ctx context.Context) *cleaning {
	m.choosing.Lock()
	defer m.choosing.Unlock()
	found := m.choose(m.now())
	m.correct(found.corrected)
	m.mu.Lock()
	m.mu.lastChoice = found
	m.mu.Unlock()
	if found.best == nil {
		return nil
	}
	// Only the chosen log is assessed with confirmed timestamps, because they may read whole segments.
	best, skip := m.assessLog(found.best.log, found.best.dir, found.at, confirmedLayoutOf)
	if skip != "" {
		return nil
	}
	run := m.newCleaning(ctx, best.log, best.dir, best.plan())
	if !m.begin(run) {
		run.cancel()
		return nil
	}
	return run
}

// handleError handles an error from a task on a log. A disk failure takes the directory offline. A full disk or a
// shortage of process resources is retried later, and an error on a deleted log is ignored. Any other error, such as
// corruption, marks the log as uncleanable.
func (m *Manager) handleError(p topic.Partition, l *commitlog.Log, dir string, err error) {
	placed, _ := m.logs.Place(p)
	switch {
	case l.Failed() != nil || placed != l:
		m.logger.Debug("log was deleted or failed during cleaning", "partition", p, "err", err)
	case errors.Is(err, commitlog.ErrSegmentsChanged):
		m.logger.Info("log changed during cleaning; will retry", "partition", p, "err", err)
	case isFull(err):
		m.logger.Error("log cleaning failed because the disk is full; will retry", "partition", p, "err", err)
	case vfs.FaultOf(err) == vfs.ProcessFault:
		m.logger.Error("log cleaning failed; will retry", "partition", p, "err", err)
	case vfs.FaultOf(err) == vfs.DiskFault:
		m.logger.Error("log cleaning failed with a disk error; taking the log directory offline", "partition", p, "err", err)
		m.logs.FailSoon(dir, err)
	default:
		m.logger.Error("log cleaning failed; "+
			"the partition is uncleanable until the broker restarts or a forced cleaning succeeds",
			"partition", p, "err", err)
		m.mu.Lock()
		m.setUncleanableLocked(dir, p, err)
		m.mu.Unlock()
	}
}

func isFull(err error) bool {
	_, full := errors.AsType[*commitlog.DiskFullError](err)
	return full || vfs.IsFull(err)
}
