package cleaner

import (
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/compaction"
)

// ErrBusy is returned by Remove for a log that has another task.
var ErrBusy = errors.New("the log is being compacted, moved, truncated or deleted")

// Remove runs compaction.Cleaner.Remove in place of a cleaning, with the same holds and I/O limit.
func (m *Manager) Remove(ctx context.Context, l *commitlog.Log, what compaction.Removal) error {
	if !m.join() {
		return ErrClosed
	}
	defer m.work.Done()
	p := l.Partition()
	t := new(task)
	ctx, t.cancel = context.WithCancel(ctx)
	defer t.cancel()
	defer context.AfterFunc(m.life, t.cancel)()
	if !m.states.begin(p, t) {
		return ErrBusy
	}
	defer m.states.end(p, t)
	// The policy is checked after the task has begun, because a later change then aborts the task.
	if !l.Config().Compact {
		return ErrNotCompacted
	}
	return compaction.New(m.options(m.config())).Remove(ctx, m.holds.Permit(hold.Compact, p.Topic), l, what)
}
