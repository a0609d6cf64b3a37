package segment

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A clockCache evicts entries that were not used recently, with the CLOCK (second chance) algorithm. Using an entry
// only sets a flag; adding and evicting take the lock. FileCache and IndexCache are built on it.
type clockCache struct {
	mu     sync.Mutex
	ring   []*slot
	hand   int
	cost   int64 // Invariant: the sum of the costs in ring
	budget int64
}

// A slot is a cache entry. Its owner must not change cost or index while it is in the ring.
type slot struct {
	used  atomic.Bool
	cost  int64
	index int          // in the ring, or -1
	drop  func() evict // detaches the entry under the cache's lock and returns the remaining work
}

// An evict finishes an eviction after the cache's lock is released. It may be nil.
type evict func()

// use marks a slot as recently used. Loading before storing avoids invalidating the cache line on other CPUs.
func (s *slot) use() {
	if !s.used.Load() {
		s.used.Store(true)
	}
}

// add inserts a slot and evicts others until the cache is within its budget. The new slot stays even if it alone
// exceeds the budget.
func (c *clockCache) add(s *slot) {
	c.mu.Lock()
	s.index = len(c.ring)
	c.ring = append(c.ring, s)
	c.cost += s.cost
	s.used.Store(true)
	todo := c.shrinkLocked(s)
	c.mu.Unlock()
	run(todo)
}

// shrinkLocked evicts slots other than keep, which may be nil, until the cache is within its budget or has one slot
// left.
func (c *clockCache) shrinkLocked(keep *slot) (todo []evict) {
	for c.cost > c.budget && len(c.ring) > 1 {
		if victim := c.nextLocked(keep); victim != nil {
			todo = append(todo, c.dropLocked(victim))
		}
	}
	return todo
}

// setBudget changes the budget and evicts slots that no longer fit.
func (c *clockCache) setBudget(budget int64) {
	c.mu.Lock()
	c.budget = budget
	todo := c.shrinkLocked(nil)
	c.mu.Unlock()
	run(todo)
}

// grow raises an exhausted budget by one, up to limit.
func (c *clockCache) grow(limit int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cost >= c.budget && c.budget < limit {
		c.budget++
	}
}

// evictAll drops everything.
func (c *clockCache) evictAll() {
	c.mu.Lock()
	var todo []evict
	for len(c.ring) > 0 {
		todo = append(todo, c.dropLocked(c.ring[len(c.ring)-1]))
	}
	c.mu.Unlock()
	run(todo)
}

// nextLocked returns the slot under the hand as the next victim. If that slot is keep or was used since the hand last
// passed it, nextLocked advances the hand and returns nil.
func (c *clockCache) nextLocked(keep *slot) *slot {
	c.hand %= len(c.ring)
	s := c.ring[c.hand]
	if s == keep || s.used.Swap(false) {
		c.hand++
		return nil
	}
	return s
}

func (c *clockCache) dropLocked(s *slot) evict {
	c.removeLocked(s)
	return s.drop()
}

// checkHoldsLocked checks that s is in the ring at its index. Otherwise its removal would drop another slot, whose
// descriptor or memory would then never be freed.
func (c *clockCache) checkHoldsLocked(s *slot) error {
	if c.ring[s.index] != s {
		return fmt.Errorf("cache slot %d belongs to another entry", s.index)
	}
	return nil
}

func (c *clockCache) removeLocked(s *slot) {
	if invariant.Enabled() {
		invariant.Assert(c.checkHoldsLocked(s))
	}
	last := len(c.ring) - 1
	c.ring[s.index] = c.ring[last]
	c.ring[s.index].index = s.index
	c.ring[last] = nil
	c.ring = c.ring[:last]
	s.index = -1
	c.cost -= s.cost
}

// remove takes a slot out of the ring without calling drop. It returns false if the slot was not in the ring, for
// example because it was already evicted. In either case drop is not called after remove returns.
func (c *clockCache) remove(s *slot) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.index < 0 {
		return false
	}
	c.removeLocked(s)
	return true
}

// evictIdle drops everything that was not used since the last call.
func (c *clockCache) evictIdle() {
	c.mu.Lock()
	var todo []evict
	for _, s := range slices.Backward(c.ring) {
		if !s.used.Swap(false) {
			todo = append(todo, c.dropLocked(s))
		}
	}
	c.mu.Unlock()
	run(todo)
}

func (c *clockCache) len() (count int, cost int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.ring), c.cost
}

func run(todo []evict) {
	for _, f := range todo {
		if f != nil {
			f()
		}
	}
}
