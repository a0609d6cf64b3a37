// Package work divides the memory and the CPU time of the schema registry among its users.
//
// The cost of a schema is known only when the work is done, so every task starts at once with a small allowance. A task that exceeds
// it gives everything back, waits for a turn, and starts again. Turns are few, and rotate among users. Ordinary work therefore never
// waits behind expensive work, and no task waits while it holds memory.
package work

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"
)

// The allowance of a task without a turn.
const (
	smallBytes = 2 << 20
	smallSteps = 200_000
)

// ErrBusy matches the error of a task that has waited too long, or whose context has ended. It says nothing about the schema.
var ErrBusy = errors.New("the schema registry is busy with large schemas")

var errNeedsTurn = errors.New("the task needs a turn")

// A User is a party that gets a fair share: a principal at an address, or a topic whose records are validated.
type User struct {
	Name    string
	Address netip.Addr
}

// Limits are the sizes of a Pool.
type Limits struct {
	Cache int64 // bytes of compiled schemas
	Small int64 // bytes of all tasks without a turn
	Large int64 // bytes of all tasks with a turn
	Turns int
}

// A Pool runs tasks, and caches what they have built. It is safe for concurrent use.
type Pool struct {
	limits       Limits
	turns        *Queue
	cache        cache
	small, large atomic.Int64 // bytes of the tasks
}

// NewPool returns a Pool with an empty cache.
func NewPool(l Limits) *Pool {
	p := &Pool{limits: l, turns: NewQueue(int64(l.Turns))}
	p.cache.size, p.cache.mu.entries = l.Cache, map[any]*entry{}
	return p
}

// Used returns the bytes of the cache and of the running tasks.
func (p *Pool) Used() (cache, tasks int64) { return p.cache.used(), p.small.Load() + p.large.Load() }

// Do calls run, and again if its task has needed a turn. The error of the task takes precedence over that of run, which must have no
// effect unless Task.Err is nil.
func (p *Pool) Do(ctx context.Context, user User, run func(*Task) error) error {
	t := &Task{pool: p, ctx: ctx, user: user}
	defer t.Release()
	for {
		err := run(t)
		switch {
		case t.err == nil:
			return err
		case t.err != errNeedsTurn:
			return t.err
		}
		t.Release()
		if err := p.turns.Acquire(ctx, user, 1); err != nil {
			return fmt.Errorf("%w: %w", ErrBusy, err)
		}
		t.hasTurn, t.err = true, nil
	}
}
