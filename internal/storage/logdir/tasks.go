package logdir

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// Start starts the background tasks, each in its own goroutine. They run until ctx ends or Close is called.
func (m *Manager) Start(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	m.tasks.Lock()
	m.tasks.stop = stop
	m.tasks.Unlock()
	m.background(func() { m.deletions.run(ctx, m.cfg.Now) })
	if m.cfg.DiskReserve > 0 {
		m.background(func() { m.space().watch(ctx) })
	}
	if m.cfg.ScrubInterval > 0 && m.cfg.ScrubBytesPerSecond > 0 {
		m.background(func() { m.scrubber.run(ctx) })
	}
	for range m.moverThreads() {
		m.background(func() { m.mover.run(ctx) })
	}
	for _, d := range m.dirs {
		if d.holdsLogs && isEnabled(m.cfg.FlushInterval) {
			m.background(func() { newFlusher(m, d).run(ctx) })
		}
	}
	m.background(func() { m.watchFailedLogs(ctx) })
	rebuilds := segment.NewRebuildQueue(m.cfg.Caches.Indexes)
	m.background(func() { m.rebuildIndexes(ctx, rebuilds) })

	// log.initial.task.delay.ms delays the tasks of Kafka's LogManager, except for the flusher.
	delay := m.cfg.InitialTaskDelay
	m.nextRetention.Store(m.cfg.Now().Add(delay).UnixMilli())
	m.everyAfter(ctx, delay, m.cfg.RetentionInterval, func(now time.Time) {
		m.retain(now)
		m.nextRetention.Store(m.cfg.Now().Add(periodic.Delay(m.cfg.RetentionInterval)).UnixMilli())
	})
	m.everyAfter(ctx, delay, m.cfg.RetentionInterval, func(time.Time) { m.loadTimestamps(ctx) })
	m.everyAfter(ctx, delay, m.cfg.RecoveryPointInterval, func(time.Time) { m.checkpointAll(recoveryPoints) })
	m.everyAfter(ctx, delay, m.cfg.LogStartInterval, func(time.Time) { m.checkpointAll(logStarts) })

	m.every(ctx, m.cfg.HighWatermarkInterval, func(time.Time) { m.checkpointAll(highWatermarks) })
	m.every(ctx, m.cfg.ProducerExpiryInterval, m.expireProducers)
	var counted, verified, summarized commitlog.Cursor
	m.every(ctx, producerCountInterval, func(now time.Time) {
		m.cfg.Producers.Maintain(now.UnixMilli())
		m.countProducers(&counted)
	})
	m.every(ctx, txnSummaryInterval, func(time.Time) { m.verifyTxnIndexes(ctx, m.Changed(&verified)) })
	m.every(ctx, txnSummaryInterval, func(time.Time) { m.storeTxnSummaries(ctx, m.Changed(&summarized)) })
	m.every(ctx, idleInterval, func(time.Time) { m.cfg.Caches.CloseIdle() })
}

// idleInterval is how often idle files are closed and idle indexes are evicted.
const idleInterval = time.Minute

// producerCountInterval is how often producer IDs are counted. ProducerCount does not count them itself, because a log
// that waits for its disk would block the caller.
const producerCountInterval = time.Minute

// moverThreads returns the number of mover goroutines. A broker with one log directory needs none.
func (m *Manager) moverThreads() int {
	dirs := 0
	for _, d := range m.dirs {
		if d.holdsLogs {
			dirs++
		}
	}
	if dirs < 2 {
		return 0
	}
	if m.cfg.MoverThreads > 0 {
		return m.cfg.MoverThreads
	}
	return dirs
}

// isEnabled reports whether a task with this interval runs at all.
func isEnabled(interval time.Duration) bool { return interval > 0 && interval != config.Never }

// every repeats step. Its first run comes after one interval, or after the initial delay if that is shorter.
func (m *Manager) every(ctx context.Context, interval time.Duration, step func(now time.Time)) {
	m.everyAfter(ctx, min(interval, m.cfg.InitialTaskDelay), interval, step)
}

// everyAfter runs step after delay and then repeats it, unless the interval is zero or config.Never.
func (m *Manager) everyAfter(ctx context.Context, delay, interval time.Duration, step func(now time.Time)) {
	if !isEnabled(interval) {
		return
	}
	m.background(func() {
		timer := time.NewTimer(delay)
		defer timer.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-timer.C:
			}
			step(m.cfg.Now())
			timer.Reset(periodic.Delay(interval))
		}
	})
}

// retain deletes old segments of logs that are not compacted (Kafka's kafka-log-retention task). The cleaner handles
// compacted logs.
func (m *Manager) retain(now time.Time) {
	for _, e := range m.registry.entries() {
		if m.halted.Load() {
			return
		}
		if e.log.Config().Compact {
			continue
		}
		m.retainEntry(e, now)
	}
	m.mover.trimFutures()
}

func (m *Manager) retainEntry(e entry, now time.Time) {
	m.cfg.Cleaner.Pause(e.log.Partition()) // the topic may become compacted at any time
	defer m.cfg.Cleaner.Resume(e.log.Partition())
	// The log may have been deleted, moved or reopened since its entry was read.
	if m.registry.holds(e.dir, e.log) {
		m.retainLog(e.log, now)
	}
}

// Retain applies retention to a log now. If urgent is set because the disk is short, it also removes the deleted files
// that would go within the log's file.delete.delay.ms.
func (m *Manager) Retain(l *commitlog.Log, urgent bool) {
	if e, ok := m.registry.entry(l.Partition()); ok && e.log == l {
		m.retainEntry(e, m.cfg.Now())
	}
	if urgent {
		m.deletions.removeDue(m.cfg.Now().Add(time.Duration(l.Config().FileDeleteDelayMs) * time.Millisecond))
	}
}

// DirOf returns the path of the log directory that holds a log, or "".
func (m *Manager) DirOf(l *commitlog.Log) string {
	if e, ok := m.registry.entry(l.Partition()); ok && e.log == l {
		return e.dir.path
	}
	return ""
}

// RetentionSchedule returns when retention next checks the logs that are not compacted, and the interval between
// checks. The time is in the past while a check is running. The interval is 0 if there are no checks.
func (m *Manager) RetentionSchedule() (next time.Time, interval time.Duration) {
	if !isEnabled(m.cfg.RetentionInterval) {
		return time.Time{}, 0
	}
	return time.UnixMilli(m.nextRetention.Load()), m.cfg.RetentionInterval
}

// retainLog deletes old segments of a log. If that fails the log, the log reports the failure itself.
func (m *Manager) retainLog(l *commitlog.Log, now time.Time) {
	n, err := l.DeleteOldSegments(m.cfg.Holds.Permit(hold.Expire, l.Partition().Topic), now)
	switch {
	case err == hold.ErrHeld: // a hold has suspended retention, which is no failure
	case err != nil && m.isServing(l):
		m.logger.Error("retention failed", "partition", l.Partition(), "err", err)
	case n > 0:
		m.logger.Debug("old segments deleted", "partition", l.Partition(), "segments", n)
	}
}

// isServing reports whether a log has neither failed nor been deleted or replaced, so that its errors are worth
// logging.
func (m *Manager) isServing(l *commitlog.Log) bool {
	return l.Failed() == nil && m.Log(l.Partition()) == l
}

func (m *Manager) expireProducers(now time.Time) {
	for _, l := range m.Logs() {
		l.ExpireProducers(now)
	}
}

func (m *Manager) countProducers(cursor *commitlog.Cursor) {
	changed, removed := m.registry.changes.Since(cursor)
	if len(changed) == 0 && !removed {
		return
	}
	count := 0
	for _, l := range m.Logs() {
		count += l.NumProducers()
	}
	m.producerCount.Store(int64(count))
}

// ProducerCount returns the sum over all logs of their number of producer IDs. It is updated once a minute.
func (m *Manager) ProducerCount() int64 { return m.producerCount.Load() }

// loadTimestamps reads the largest timestamp of each segment that lacks it. On a cold disk that can take many minutes,
// so it is not part of the retention task.
func (m *Manager) loadTimestamps(ctx context.Context) {
	stop := func() bool { return m.halted.Load() || ctx.Err() != nil }
	for _, l := range m.Logs() {
		l.LoadTimestamps(stop)
	}
}
