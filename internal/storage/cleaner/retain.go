package cleaner

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// runRetention periodically deletes old segments of compacted logs until ctx is canceled: segments below the log start
// offset (KAFKA-7400) and, with cleanup.policy=compact,delete, segments that exceed the retention limits. In Kafka the
// cleaner threads do this between cleanings.
func (m *Manager) runRetention(ctx context.Context, interval time.Duration) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		m.retainAll(ctx, m.now())
		timer.Reset(periodic.Delay(interval))
	}
}

func (m *Manager) retainAll(ctx context.Context, now time.Time) {
	for l, dir := range m.logs.Compacted() {
		if ctx.Err() != nil {
			return
		}
		if c := l.Config(); c.Compact && mayExpire(l, &c) {
			m.retain(l, dir, now)
		}
	}
}

// mayExpire reports whether a log may have segments to delete.
func mayExpire(l *commitlog.Log, c *commitlog.Config) bool {
	if c.Delete {
		return l.Size() > 0
	}
	o := l.Offsets()
	return o.CleanSegments()[0].Next <= o.LogStart // without the delete policy, only the log start offset applies
}

// retain deletes the old segments of a log, unless the log is paused or has a running task.
func (m *Manager) retain(l *commitlog.Log, dir string, now time.Time) {
	l.ConfirmExpired(now) // before the task begins, because a truncation or deletion of the log waits for the task
	p := l.Partition()
	t := &task{kind: retentionTask, cancel: func() {}}
	if !m.states.begin(p, t) {
		return
	}
	var n int
	var err error
	// The log may have been deleted or replaced before the task began.
	if placed, _ := m.logs.Place(p); placed == l {
		n, err = l.DeleteOldSegments(m.holds.Permit(hold.Expire, p.Topic), now)
	}
	m.states.end(p, t)
	switch {
	case err == hold.ErrHeld:
	case err != nil:
		m.handleError(p, l, dir, err)
	case n > 0:
		m.logger.Info("deleted old segments of a compacted log", "partition", p, "segments", n)
	}
}
