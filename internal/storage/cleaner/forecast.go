package cleaner

import (
	"cmp"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Interval returns how often an idle cleaner checks the compacted logs, for compaction and for retention. It is 0 if
// the cleaner is disabled.
func (m *Manager) Interval() time.Duration {
	if c := m.config(); c.threads() > 0 {
		return c.backoff()
	}
	return 0
}

// ExplainPartition is Explain for one partition. It does not visit other logs.
func (m *Manager) ExplainPartition(p topic.Partition) (*PartitionReport, error) {
	l, dir := m.logs.Place(p)
	if l == nil {
		return nil, fmt.Errorf("%v: %w", p, ErrUnknownPartition)
	}
	return m.explain(l, dir, m.now())
}

// A Forecast says when a cleaning will cover an offset, if nothing more is appended. A zero time means never.
type Forecast struct {
	// Limit keeps cleanings from reaching the offset now. It is "" if the offset is cleanable.
	Limit Limit
	// Cleanable is the time from which a cleaning can reach the offset.
	Cleanable time.Time
	// Earliest and Latest enclose the time at which the log becomes due for that cleaning. They differ if an earlier
	// cleaning comes first, because its result changes the dirty ratio.
	Earliest, Latest time.Time
	// Overdue means that max.compaction.lag.ms, and not the dirty ratio, determines Latest.
	Overdue bool
}

// Forecast predicts the first cleaning that covers an offset and does not start before notBefore, which may be zero.
func (m *Manager) Forecast(p topic.Partition, offset int64, notBefore, now time.Time) (Forecast, error) {
	l, dir := m.logs.Place(p)
	if l == nil {
		return Forecast{}, fmt.Errorf("%v: %w", p, ErrUnknownPartition)
	}
	return forecast(layoutOf(l), m.checkpoints.get(dir, p), l.Config(), offset, notBefore, now)
}

// forecast applies assess to future times, so that it cannot disagree with the cleaner.
func forecast(
	s *logLayout, checkpoint int64, c commitlog.Config, offset int64, notBefore, now time.Time,
) (f Forecast, err error) {
	at := func(t time.Time) assessment {
		a, failure := assess(s, checkpoint, &c, t)
		err = cmp.Or(err, failure)
		return a
	}
	covers := func(t time.Time) bool { return at(t).firstUncleanable > offset }
	due := func(t time.Time) bool { return at(t).eligible }

	if !covers(now) {
		f.Limit = at(now).limit
	}
	var ok bool
	if f.Cleanable, ok = commitlog.FirstTime(now, covers); !ok {
		c.MinCompactionLagMs = 0 // finds the limit that time does not lift
		f.Limit = at(now).limit
		if offset >= s.active().base {
			f.Limit = LimitActive
		}
		return f, err
	}
	first, ok := commitlog.FirstTime(now, due)
	if !ok {
		return f, err
	}
	if covers(first) && !first.Before(notBefore) {
		f.Earliest = first
		f.Latest = first
		f.Overdue = at(first).ratio <= c.MinCleanableRatio
		return f, err
	}

	// An earlier cleaning comes first. Only max.compaction.lag.ms can guarantee another one, and only for a segment that
	// is still dirty when it is not too early any more.
	f.Earliest = f.Cleanable
	if notBefore.After(f.Earliest) {
		f.Earliest = notBefore
	}
	checkpoint = at(f.Earliest.Add(-time.Millisecond)).firstUncleanable
	c.MinCleanableRatio = 1 // no dirty ratio exceeds it
	f.Latest, f.Overdue = commitlog.FirstTime(f.Earliest, func(t time.Time) bool { return due(t) && covers(t) })
	return f, err
}
