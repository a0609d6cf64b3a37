package cleaner

import (
	"context"
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/compaction"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Errors that CleanNow returns.
var (
	ErrUnknownPartition = errors.New("no such log")
	ErrNotCompacted     = errors.New("topic is not compacted: its cleanup.policy does not include compact")
	ErrPaused           = errors.New("cleaning is paused: the log is being moved, truncated or deleted")
	ErrSuspended        = errors.New("compaction is suspended because the cluster metadata has gone back; " +
		"gregor cluster health shows the remedy")
	ErrNothingToClean = errors.New("nothing to clean")
	ErrClosed         = errors.New("cleaner is closed")
	ErrAborted        = errors.New("cleaning was aborted: the log is being moved, truncated or deleted, " +
		"or its cleanup.policy has changed")
)

// CleanNow cleans a log regardless of its dirty ratio, even if it is marked uncleanable or log.cleaner.enable is false.
// All other rules apply. It cleans the dirty range in as many rounds as necessary. If nothing is dirty, it cleans the
// whole log again to remove expired tombstones and markers. If roll is set, it first rolls the active segment so that
// its records are included.
//
// Concurrent calls run one at a time. A call waits if its offset map does not fit in addition to those of the threads.
func (m *Manager) CleanNow(ctx context.Context, p topic.Partition, roll bool) (*Outcome, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.life, cancel)()
	if !m.join() {
		return nil, ErrClosed
	}
	defer m.work.Done()
	select {
	case m.forcing <- struct{}{}:
		defer func() { <-m.forcing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := m.prepareForced(p, roll); err != nil {
		return nil, err
	}
	cleaner := compaction.New(m.options(m.config()))
	return m.cleanRounds(ctx, cleaner, p)
}

// join registers the caller with m.work, so that Close waits for it. It returns false if the Manager is closed.
func (m *Manager) join() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed {
		return false
	}
	m.work.Add(1)
	return true
}

func (m *Manager) prepareForced(p topic.Partition, roll bool) error {
	l, _ := m.logs.Place(p)
	switch {
	case l == nil:
		return fmt.Errorf("%v: %w", p, ErrUnknownPartition)
	case !l.Config().Compact:
		return fmt.Errorf("%v: %w", p, ErrNotCompacted)
	case m.holds.Stops(hold.Compact, p.Topic):
		return fmt.Errorf("%v: %w", p, ErrSuspended)
	case roll:
		return l.Roll()
	}
	return nil
}

// cleanRounds runs cleanings until one of them reaches its first uncleanable offset.
func (m *Manager) cleanRounds(ctx context.Context, cleaner *compaction.Cleaner, p topic.Partition) (*Outcome, error) {
	var sum *Outcome
	from := int64(noCheckpoint)
	for {
		c, err := m.startForced(ctx, p, from)
		if err != nil {
			return sum, err
		}
		goal := c.plan.FirstUncleanable
		out, err := m.clean(cleaner, c)
		if sum != nil {
			out = sum.then(out)
		}
		sum = out
		if errors.Is(err, context.Canceled) && ctx.Err() == nil {
			err = ErrAborted // the caller has not canceled it, so a pause or a hold has
		}
		if err != nil {
			return sum, fmt.Errorf("%v: %w", p, err)
		}
		m.mu.Lock()
		delete(m.mu.uncleanable[c.dir], p)
		m.mu.lastOutcome[p] = sum
		m.mu.lastForced = sum
		m.mu.Unlock()
		from = out.EndOffset // below the goal if the offset map has filled up
		if from >= goal {
			return sum, nil
		}
	}
}

// startForced waits for the log's current task, if any, and then begins a forced cleaning. from is the offset at which
// the previous round ended.
func (m *Manager) startForced(ctx context.Context, p topic.Partition, from int64) (*cleaning, error) {
	for {
		switch t, paused := m.states.running(p); {
		case paused:
			return nil, fmt.Errorf("%v: %w", p, ErrPaused)
		case t != nil:
			select {
			case <-t.done:
				continue
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		c, err := m.planForced(ctx, p, from)
		if err != nil {
			return nil, err
		}
		if m.begin(c) {
			return c, nil
		}
		// Another task or a pause came first, or the log was replaced. The plan may then be stale.
		c.cancel()
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
}

func (m *Manager) planForced(ctx context.Context, p topic.Partition, from int64) (*cleaning, error) {
	l, dir := m.logs.Place(p)
	if l == nil {
		return nil, fmt.Errorf("%v: %w", p, ErrUnknownPartition)
	}
	config := l.Config()
	checkpoint := m.checkpoints.get(dir, p)
	a, err := assessForced(confirmedLayoutOf(l), checkpoint, &config, m.now())
	if err != nil {
		return nil, err
	}
	if a.cleanableBytes == 0 {
		return nil, fmt.Errorf("%v: %w: it is held back by the %s", p, ErrNothingToClean, a.limit)
	}
	plan := a.plan()
	// If the whole log is cleaned again, the checkpoint does not show where the previous round has ended.
	plan.FirstDirty = max(plan.FirstDirty, from)
	c := m.newCleaning(ctx, l, dir, plan)
	c.forced = true
	if checkpoint <= l.Offsets().End {
		c.cleanTo = max(c.cleanTo, checkpoint) // cleaning a range again must not lower a valid checkpoint
	}
	return c, nil
}
