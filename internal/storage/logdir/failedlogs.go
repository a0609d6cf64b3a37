package logdir

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// failedLogs holds the partitions whose logs reject writes although their disk is healthy: an operation was interrupted
// by a lack of resources, or the log's files were changed externally. They are reopened with recovery until that
// succeeds.
type failedLogs struct {
	added chan struct{} // capacity 1

	mu   sync.Mutex
	logs map[topic.Partition]bool
}

func (a *failedLogs) init() {
	a.added = make(chan struct{}, 1)
	a.logs = make(map[topic.Partition]bool)
}

func (a *failedLogs) add(p topic.Partition) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.logs[p] = true
	select {
	case a.added <- struct{}{}:
	default:
	}
}

// take returns all partitions and empties the set.
func (a *failedLogs) take() []topic.Partition {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := slices.Collect(maps.Keys(a.logs))
	clear(a.logs)
	return list
}

// The initial and the maximum backoff before a failed log is reopened.
const (
	reopenBackoff    = 100 * time.Millisecond
	reopenBackoffMax = time.Minute
)

// watchFailedLogs reopens failed logs until ctx ends.
func (m *Manager) watchFailedLogs(ctx context.Context) {
	retry := backoff.Exponential(reopenBackoff, reopenBackoffMax)
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.failedLogs.added:
		}
		if retry.Wait(ctx) != nil {
			return
		}
		if m.reopenFailedLogs(ctx) {
			retry.Reset()
		}
	}
}

// reopenFailedLogs tries to reopen each failed log once, and reports whether all attempts succeeded.
func (m *Manager) reopenFailedLogs(ctx context.Context) bool {
	all := true
	for _, p := range m.failedLogs.take() {
		if ctx.Err() != nil {
			return false
		}
		err := m.cfg.ReplaceLog(p, func() (*commitlog.Log, error) { return m.reopen(p) })
		if err != nil {
			m.logger.Error("cannot reopen failed log; it still rejects writes, will retry", "partition", p, "err", err)
			m.failedLogs.add(p)
			all = false
		}
	}
	return all
}

// reopen recovers a failed log and registers the new log in place of the old one. It returns nil, nil if there is
// nothing to reopen anymore.
func (m *Manager) reopen(p topic.Partition) (*commitlog.Log, error) {
	leave, err := m.change(p)
	if err != nil {
		return nil, nil // the manager is closed
	}
	defer leave()
	e, ok := m.registry.entry(p)
	if !ok || e.log.Failed() == nil {
		return nil, nil // the partition was deleted or has another log by now
	}
	if e.dir.failure() != nil {
		return nil, nil // the directory stays offline until the broker restarts
	}
	// Opening would create a missing directory, and an empty log in its place would reuse offsets.
	if _, err := m.cfg.FS.Stat(e.log.Dir()); err != nil {
		return nil, fmt.Errorf("cannot access the partition directory: %w", err)
	}
	m.cfg.Cleaner.Pause(p)
	defer m.cfg.Cleaner.Resume(p)
	if err := e.log.VoidJournal(); err != nil { // recovery changes the log
		return nil, err
	}
	before := e.log.Offsets()
	o := m.logOptions(e.dir, p, e.log.TopicID(), e.log.Config())
	o.Clean = false // the failed operation may have left a partial write
	o.RecoveryPoint = e.log.RecoveryPoint()
	o.LogStartOffset = before.LogStart
	o.LogStartKnown = true
	l, err := commitlog.Open(o)
	if err != nil {
		return nil, err
	}
	if end := l.Offsets().End; end < before.End {
		l.Abandon() // offsets that were already assigned would be reused
		return nil, fmt.Errorf("log end offset was %d, but the segment files end at %d; reopening would reuse offsets",
			before.End, end)
	}
	l.SetHighWatermark(before.HighWatermark)
	m.registry.replace(p, l, e.dir)
	e.log.Abandon()
	// With the old checkpoint, recovery after a crash would not verify the next appends. See commitlog.Open.
	if l.RecoveryPoint() < o.RecoveryPoint {
		if err := m.writeCheckpoint(e.dir, recoveryPoints); err != nil {
			m.failSoon(e.dir, err)
		}
	}
	m.logger.Info("reopened failed log; it accepts writes again", "partition", p, "end", l.Offsets().End)
	return l, nil
}
