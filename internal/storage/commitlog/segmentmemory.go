package commitlog

import (
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// This file limits the memory of segments. No segment is deleted and no append is rejected for it. Instead, a log
// postpones the rolls that would make small segments, as far as retention and compaction allow.

// sealedSegmentBytes is the memory of a sealed segment, which TestSegmentMemoryEstimate compares with the heap. The
// active segment counts as a part of its partition, and indexes have their own cache.
const sealedSegmentBytes = 750

const (
	// fewSegments is the number of segments up to which a log rolls as configured.
	fewSegments = 8
	// ordinarySize is the size at which a roll is never postponed.
	ordinarySize = 128 << 20
	// sizeStep is the lowest segment.bytes that a topic can have.
	sizeStep = 1 << 20
	// retentionParts is the number of segments into which a log can always divide its retention time.
	retentionParts = 8
	// postponementMin is the least time for which a roll is postponed.
	postponementMin = time.Minute
)

// A postponeInput has the values that decide whether a log may postpone a roll while memory is full.
type postponeInput struct {
	segments   int
	size       int64         // of the active segment
	age        time.Duration // of the active segment, by the clock, because producers choose the timestamps
	logAge     time.Duration // of the oldest segment
	remoteFull bool          // the segment would be uploaded, and the remote segments have reached their limit
}

// mayPostpone reports whether the active segment may keep growing.
func (q postponeInput) mayPostpone(c *Config) bool {
	// A log that rolls by size has at least sizeStep in each segment, so this at most doubles the log.
	sizeMax := min(int64(q.segments)*sizeStep, ordinarySize)
	if q.remoteFull {
		sizeMax = ordinarySize // local retention keeps the local segments few, but not the remote ones
	} else if q.segments < fewSegments {
		return false
	}
	return q.size < sizeMax && q.age.Milliseconds() < q.ageMaxMs(c)
}

// ageMaxMs returns the age at which retention or compaction needs the roll, because they act on whole sealed segments.
func (q postponeInput) ageMaxMs(c *Config) int64 {
	ageMs := int64(math.MaxInt64)
	if c.Delete && c.RetentionMs >= 0 {
		// The log is older than retention.ms if timestamps in the future keep its segments.
		ageMs = max(c.RetentionMs, q.logAge.Milliseconds()) / retentionParts
	}
	if c.Compact && c.MaxCompactionLagMs > 0 {
		ageMs = min(ageMs, c.MaxCompactionLagMs) // the compaction that follows merges the small segments
	}
	return max(ageMs, postponementMin.Milliseconds())
}

// postponesRollLocked reports whether the log skips a roll for segment.ms, segment.bytes or segment.index.bytes.
func (l *Log) postponesRollLocked(c *Config) bool {
	remoteFull := l.isRemoteFull(c)
	if !remoteFull && !isFull(l.disk.State.Account(statebudget.Segments)) {
		return false
	}
	o := l.offsets.Load()
	now := l.now()
	q := postponeInput{
		segments:   len(o.segments),
		size:       o.active().Size(),
		age:        now.Sub(l.mu.created),
		logAge:     now.Sub(o.segments[0].Created()),
		remoteFull: remoteFull,
	}
	if !q.mayPostpone(c) {
		return false
	}
	// Batches without index entries would make each read scan the segment.
	o.active().SetIndexLimits(c.indexInterval(), max(c.SegmentIndexBytes, defaultIndexBytes))
	if o.active().IndexFull() {
		return false
	}
	l.warnOfPostponedRoll(q, now)
	return true
}

// isRemoteFull reports whether the log uploads its segments, and the remote segments have reached their limit.
func (l *Log) isRemoteFull(c *Config) bool {
	return c.Tiered && !c.CopyDisabled && isFull(l.disk.State.Account(statebudget.RemoteSegments))
}

func isFull(a *statebudget.Account) bool { return a.Used()+sealedSegmentBytes > a.Limit() }

// warnOfPostponedRoll logs at most once a minute for a log directory.
func (l *Log) warnOfPostponedRoll(q postponeInput, now time.Time) {
	last := l.disk.rollWarned.Load()
	isDue := now.UnixMilli()-last >= time.Minute.Milliseconds()
	if !isDue || !l.disk.rollWarned.CompareAndSwap(last, now.UnixMilli()) {
		return
	}
	kind := statebudget.Segments
	if q.remoteFull {
		kind = statebudget.RemoteSegments
	}
	l.logger.Warn("postponing rolls because segments have reached gregor_state_limit_bytes; "+
		"raise the topic's segment.ms and segment.bytes, or the broker's memory limit",
		"kind", kind.Label(),
		"partition", l.partition,
		"segments", q.segments)
}

// noteRoll lets health name the client whose batch has rolled the log.
func (l *Log) noteRoll(by statebudget.Creator, c *Config) {
	l.disk.State.Account(statebudget.Segments).Note(sealedSegmentBytes, by)
	if c.Tiered {
		l.disk.State.Account(statebudget.RemoteSegments).Note(sealedSegmentBytes, by)
	}
}

// countSegments counts sealed segments that the log has gained, or with a negative number has lost.
func (l *Log) countSegments(count int) {
	l.disk.State.Account(statebudget.Segments).Add(int64(count) * sealedSegmentBytes)
}

// publishSegmentsLocked publishes Offsets whose list of segments may have changed.
func (l *Log) publishSegmentsLocked(next *Offsets) {
	if !l.mu.closed {
		l.countSegments(len(next.segments) - l.NumSegments())
	}
	l.offsets.publish(next, l.mu.producers)
}

// markClosedLocked marks the log as closed, and gives back the memory of its segments.
func (l *Log) markClosedLocked() {
	if !l.mu.closed {
		l.countSegments(1 - l.NumSegments())
	}
	l.mu.closed = true
	l.disk.Producers.Release((*producerHolder)(l), l.mu.producers)
}
