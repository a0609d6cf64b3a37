package work

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

var limits = Limits{Cache: 1 << 20, Small: 4 << 20, Large: 16 << 20, Turns: 1}

func TestTurnsRotateAndSmallWorkPasses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, order := NewPool(limits), ""
		var all sync.WaitGroup
		for name := range strings.SplitSeq("aaaabbc", "") {
			all.Go(func() {
				err := p.Do(t.Context(), User{Name: name}, func(task *Task) error {
					if task.Charge(0, smallBytes+1) == nil {
						order += name
						time.Sleep(time.Second)
					}
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		began := time.Now()
		err := p.Do(t.Context(), User{Name: "a"}, func(task *Task) error { return task.Charge(smallSteps, smallBytes) })
		if err != nil || time.Since(began) > 0 {
			t.Errorf("small work has waited for %v: %v", time.Since(began), err)
		}
		all.Wait()
		if order != "aabcaba" {
			t.Errorf("the turns went to %s", order)
		}
	})
}

func TestStoppedTaskFailsWhateverItReturns(t *testing.T) {
	f := func(steps, bytes int, leaves bool, want error) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		p := NewPool(limits)
		err := p.Do(ctx, User{}, func(task *Task) error {
			_, _ = task.Cached(1, func() (any, error) {
				for task.Charge(steps, bytes) == nil {
					if leaves && task.HasTurn() {
						cancel()
					}
				}
				return "incomplete", nil
			})
			return nil
		})
		if cache, tasks := p.Used(); !errors.Is(err, want) || cache != 0 || tasks != 0 || p.turns.Used() != 0 {
			t.Errorf("got %v, want %v; %d bytes are cached, and %d charged", err, want, cache, tasks)
		}
	}
	f(1000, 0, false, schema.ErrLimit)
	f(0, 1000, false, schema.ErrLimit)
	f(1000, 0, true, ErrBusy)
}

func TestOneUserHoldsAtMostHalf(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q, a, b := NewQueue(100), User{Name: "a"}, User{Name: "b"}
		if !q.TryAcquire(a, 1000) {
			t.Fatal("a request above the size does not run")
		}
		waited := make(chan error)
		go func() { waited <- q.Acquire(t.Context(), a, 20) }()
		synctest.Wait()
		if !q.TryAcquire(b, 50) || q.TryAcquire(User{}, 50) || !q.TryAcquire(a, 5) {
			t.Error("want room for a second user and for a small request, but not for a third large one")
		}
		if err := <-waited; !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the wait has ended with %v", err)
		}
	})
}

// Each value has the part with half of its key. Some builds fail, and some values exceed the cache.
func TestCacheCountsEverythingThatItKeeps(t *testing.T) {
	p := NewPool(limits)
	var load func(task *Task, key int) (any, error)
	load = func(task *Task, key int) (any, error) {
		return task.Cached(key, func() (any, error) {
			if key > 0 {
				_, _ = load(task, key/2)
			}
			if key%7 == 6 {
				return nil, errors.New("invalid")
			}
			return key, task.Charge(0, key*key*300)
		})
	}
	var all sync.WaitGroup
	for seed := range uint64(8) {
		all.Go(func() {
			rng := rand.New(rand.NewPCG(seed, 0))
			for range 2000 {
				key := rng.IntN(100)
				err := p.Do(t.Context(), User{}, func(task *Task) error { _, err := load(task, key); return err })
				if (err != nil) != (key%7 == 6) {
					t.Errorf("key %d: %v", key, err)
				}
			}
		})
	}
	all.Wait()
	sum, users := int64(0), 0
	for _, e := range p.cache.mu.entries {
		sum, users = sum+e.size, users+e.users-len(e.parts)
		for _, part := range e.parts {
			if p.cache.mu.entries[part.key] != part {
				t.Errorf("the part %v of %v was evicted", part.key, e.key)
			}
		}
	}
	if cache, tasks := p.Used(); cache != sum || cache > limits.Cache || tasks != 0 || users != 0 {
		t.Errorf("the cache counts %d bytes of %d; tasks still have %d bytes and %d entries", cache, sum, tasks, users)
	}
}
