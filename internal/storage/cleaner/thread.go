package cleaner

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/compaction"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// A pool is the set of goroutines that run with one configuration: the cleaner threads and the retention loop.
type pool struct {
	stop    context.CancelFunc
	threads []*thread
	work    sync.WaitGroup
}

// A thread cleans one log at a time.
type thread struct {
	alive   atomic.Bool
	current atomic.Pointer[cleaning] // nil while the thread is idle
	last    atomic.Pointer[Outcome]  // nil before the first successful cleaning
}

// startThreads starts a new pool. The caller must hold m.changing.
func (m *Manager) startThreads(c Config) {
	ctx, stop := context.WithCancel(m.life)
	p := &pool{stop: stop}
	for range c.threads() {
		t := &thread{}
		t.alive.Store(true)
		p.threads = append(p.threads, t)
		p.work.Go(func() {
			defer t.alive.Store(false)
			m.run(ctx, t, c)
		})
	}
	if c.threads() > 0 {
		p.work.Go(func() { m.runRetention(ctx, c.backoff()) })
	}
	m.mu.Lock()
	m.mu.pool = p
	m.mu.Unlock()
}

// stopThreads stops the pool and waits for it. The caller must hold m.changing.
func (m *Manager) stopThreads() {
	m.mu.Lock()
	p := m.mu.pool
	m.mu.Unlock()
	if p != nil {
		p.stop()
		p.work.Wait()
	}
}

// run is the main loop of a thread. It waits for log.cleaner.backoff.ms when no log is due or a cleaning fails.
func (m *Manager) run(ctx context.Context, t *thread, c Config) {
	cleaner := compaction.New(m.options(c))
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		wait := c.backoff()
		if run := m.startNext(ctx); run != nil {
			t.current.Store(run)
			out, err := m.clean(cleaner, run)
			t.current.Store(nil)
			if err == nil {
				t.last.Store(out)
				wait = 0 // more logs may be due, or this one if its offset map has filled up
			}
		}
		timer.Reset(periodic.Delay(wait))
	}
}

func (m *Manager) options(c Config) compaction.Options {
	return compaction.Options{
		MapBytes:        c.mapBytes(),
		LoadFactor:      c.LoadFactor,
		BufferBytes:     c.BufferBytes / max(c.Threads, 1),
		MaxMessageBytes: c.MaxMessageBytes,
		Maps:            m.maps,
		Throttle:        m.throttle,
		Logger:          m.logger,
		Now:             m.now,
		Random:          m.random,
	}
}

// A cleaning is a task that cleans one log.
type cleaning struct {
	task
	ctx      context.Context
	log      *commitlog.Log
	dir      string
	plan     compaction.Plan
	forced   bool
	cleanTo  int64 // offset up to which the log is already clean
	started  time.Time
	progress compaction.Progress
}

func (m *Manager) newCleaning(ctx context.Context, l *commitlog.Log, dir string, p compaction.Plan) *cleaning {
	c := &cleaning{log: l, dir: dir, plan: p, cleanTo: p.FirstDirty, started: m.now()}
	c.ctx, c.cancel = context.WithCancel(ctx)
	c.plan.Progress = &c.progress
	// The plan ends at or below the high watermark, so replicas that are in sync after it was made have all that it
	// covers.
	hasAbsentReplicas := len(m.outOfSync(l.Partition())) > 0
	// A wrong clock would end delete.retention.ms early.
	c.plan.KeepTombstones = hasAbsentReplicas || !l.TrustsClock()
	c.task.cleaning = c
	return c
}

// begin reserves the log for cleaning c. It returns false if the log is busy, paused, deleted or replaced.
func (m *Manager) begin(c *cleaning) bool {
	p := c.log.Partition()
	if !m.states.begin(p, &c.task) {
		return false
	}
	// The check follows the reservation, because from then on a deletion or a move has to wait for the task.
	if l, _ := m.logs.Place(p); l != c.log {
		m.states.end(p, &c.task)
		return false
	}
	return true
}

// errNoProgress marks a log as uncleanable that would otherwise be cleaned in an endless loop (KAFKA-8764).
var errNoProgress = errors.New("log cleaning made no progress")

// clean runs a cleaning that begin has accepted, and releases its log. A nil error means that it made progress.
func (m *Manager) clean(cleaner *compaction.Cleaner, c *cleaning) (*Outcome, error) {
	p := c.log.Partition()
	if invariant.Enabled() {
		invariant.Assert(m.states.checkOwner(p, &c.task))
	}
	before := c.log.Size()
	result, err := cleaner.Clean(c.ctx, m.holds.Permit(hold.Compact, p.Topic), c.log, c.plan)
	if err == nil && result.EndOffset <= c.plan.FirstDirty {
		err = fmt.Errorf("%w: it ended at its start offset %d", errNoProgress, result.EndOffset)
	}
	if err == nil {
		err = m.saveCheckpoint(c, result.EndOffset)
	}
	out := newOutcome(c, &result, before, c.log.Size(), m.now(), err)
	if err != nil && m.wasInterrupted(c, err) {
		err = context.Canceled // the log is not at fault, and must not be marked as uncleanable
	}
	m.recordOutcome(p, out, err)
	m.states.end(p, &c.task)
	c.cancel()
	switch {
	case err == nil:
		m.logger.Info("log cleaned", "partition", p, "from", out.FirstDirty, "to", out.EndOffset,
			"before", out.BytesBefore, "after", out.BytesAfter, "ms", out.TookMs)
	case errors.Is(err, context.Canceled):
		m.logger.Info("cleaning aborted", "partition", p)
	default:
		m.handleError(p, c.log, c.dir, err)
	}
	return out, err
}

// wasInterrupted reports whether a cleaning that has failed with err was stopped by a hold, a pause or its caller.
func (m *Manager) wasInterrupted(c *cleaning, err error) bool {
	return err == hold.ErrHeld || m.states.isAborted(&c.task) || c.ctx.Err() != nil
}

// saveCheckpoint records that the log is clean up to end. It does nothing for an aborted cleaning, because the log may
// be about to be truncated.
func (m *Manager) saveCheckpoint(c *cleaning, end int64) error {
	if m.states.isAborted(&c.task) {
		return context.Canceled
	}
	end = max(end, c.cleanTo)
	limit := end
	if corrupt := c.log.Quarantine(); len(corrupt) > 0 {
		limit = corrupt[0].Segment // a cleaning skips the whole segment, and not only its corrupt range
	}
	return m.checkpoints.setWithLimit(c.dir, c.log.Partition(), end, limit)
}
