package work

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/schema"
)

const (
	// reserveUnit keeps the counters that all tasks share out of inner loops.
	reserveUnit = 16 << 10

	// turnSteps is a fraction of a second of work.
	turnSteps = 5_000_000

	entrySize, pointerSize = 256, 8
)

// A Task is the schema.Account of one request or batch. It is not safe for concurrent use.
type Task struct {
	pool    *Pool
	ctx     context.Context
	user    User
	hasTurn bool
	err     error

	steps, allowed int
	own, shared    int64 // bytes of its temporary data, and of built
	reserved       int64 // in the counter of the pool
	used, built    []*entry
}

// Err returns why the task was stopped, or nil. Whatever a stopped task has computed may be wrong.
func (t *Task) Err() error { return t.err }

// HasTurn reports whether the task may run for long.
func (t *Task) HasTurn() bool { return t.hasTurn }

// Size returns the bytes that are charged, without those of shared values.
func (t *Task) Size() int { return int(t.own) }

// Allow adds steps to the allowance of a task without a turn.
func (t *Task) Allow(steps int) { t.allowed += steps }

// Yield stops a task that has had its turn for long enough, so that Do runs it again with another. The caller keeps its progress.
func (t *Task) Yield() error {
	if t.err == nil && t.steps > turnSteps {
		t.err = errNeedsTurn
	}
	return t.err
}

// Charge implements schema.Account.
func (t *Task) Charge(steps, bytes int) error {
	t.steps += steps
	t.own += int64(bytes)
	if t.err == nil {
		t.err = t.reserve()
	}
	return t.err
}

func (t *Task) reserve() error {
	bytes, limits := t.own+t.shared, &t.pool.limits
	switch {
	case !t.hasTurn && (bytes > smallBytes || t.steps > min(smallSteps+t.allowed, turnSteps)):
		return errNeedsTurn
	case t.steps > schema.RequestStepsMax:
		return fmt.Errorf("%w: the work needs more than %d steps", schema.ErrLimit, schema.RequestStepsMax)
	case t.hasTurn && t.ctx.Err() != nil:
		return fmt.Errorf("%w: %w", ErrBusy, t.ctx.Err())
	case bytes <= t.reserved:
		return nil
	case bytes > limits.Large/int64(limits.Turns):
		return fmt.Errorf("%w: the work needs more than %d MiB of memory; give the broker more, or raise gregor.request.max.memory.bytes",
			schema.ErrLimit, limits.Large/int64(limits.Turns)>>20)
	}
	return t.growTo(bytes + reserveUnit)
}

// growTo raises the task's reservation. A task without a turn must leave half of its own size free, so that larger tasks cannot
// force smaller ones to wait for a turn.
func (t *Task) growTo(bytes int64) error {
	for {
		before := t.counter().Load()
		after := before + bytes - t.reserved
		if !t.hasTurn && after+bytes/2 > t.pool.limits.Small {
			return errNeedsTurn
		}
		stored := t.counter().CompareAndSwap(before, after)
		if stored {
			t.reserved = bytes
			return nil
		}
	}
}

func (t *Task) counter() *atomic.Int64 {
	if t.hasTurn {
		return &t.pool.large
	}
	return &t.pool.small
}

// Shared implements schema.Account.
func (t *Task) Shared(key schema.Digest, build func() (any, error)) (any, error) {
	return t.Cached(key, build)
}

// Cached is Shared for a comparable key of any type.
func (t *Task) Cached(key any, build func() (any, error)) (any, error) {
	if err := t.Charge(1, pointerSize); err != nil {
		return nil, err
	}
	if e := t.pool.cache.use(key); e != nil {
		t.used = append(t.used, e)
		return e.value, nil
	}
	before := t.Mark()
	value, err := build()
	err = cmp.Or(t.Charge(1, entrySize), err)
	if err != nil {
		t.Rewind(before)
		return nil, err
	}
	made := &entry{key: key, value: value, size: t.own - before.own, parts: slices.Clone(t.used[before.used:])}
	e := t.pool.cache.add(made)
	t.own, t.used = before.own, append(t.used[:before.used], e)
	if e == made {
		t.shared, t.built = t.shared+e.size, append(t.built, e)
	}
	return e.value, nil
}

// A Mark is a point in the work of a task.
type Mark struct {
	own, shared int64
	used, built int
}

// Mark returns the current point.
func (t *Task) Mark() Mark { return Mark{t.own, t.shared, len(t.used), len(t.built)} }

// Rewind returns the memory and the shared values that the task has taken since a mark.
func (t *Task) Rewind(m Mark) {
	t.own, t.shared = m.own, m.shared
	if len(t.used) > m.used {
		t.pool.cache.release(t.used[m.used:], t.built[m.built:])
		t.used, t.built = slices.Delete(t.used, m.used, len(t.used)), slices.Delete(t.built, m.built, len(t.built))
	}
}

// Release returns all memory and the turn, for a caller that is about to wait. The task can then be used like a new one.
func (t *Task) Release() {
	t.Rewind(Mark{})
	if t.reserved > 0 {
		t.counter().Add(-t.reserved)
	}
	if t.hasTurn {
		t.pool.turns.Release(t.user, 1)
	}
	t.steps, t.allowed, t.reserved, t.hasTurn = 0, 0, 0, false
}
