package work

import (
	"slices"
	"sync"
)

// A cache keeps immutable values. The task that has built an entry uses it and pays for it until it calls release.
type cache struct {
	size int64

	mu struct {
		sync.Mutex
		entries map[any]*entry
		used    int64
	}
}

type entry struct {
	key, value any
	size       int64
	parts      []*entry // to which value may point
	users      int      // tasks and other entries; guarded by cache.mu
}

// use returns the entry of a key, or nil. The caller must release it.
func (c *cache) use(key any) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.mu.entries[key]
	if e != nil {
		e.users++
	}
	return e
}

// add is like use, but first stores e unless another task was faster. It takes over the caller's use of the parts.
func (c *cache) add(e *entry) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if first := c.mu.entries[e.key]; first != nil {
		first.users++
		c.releaseLocked(e.parts)
		return first
	}
	e.users, c.mu.entries[e.key] = 2, e // one use as its builder
	return e
}

// release ends a use of each entry, and begins to count those that the task has built. It evicts at random, because producers visit
// their topics in cycles, in which the least recently used entry is the next one needed.
func (c *cache) release(entries, built []*entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.releaseLocked(entries)
	c.releaseLocked(built)
	var added int64
	for _, e := range built {
		added += e.size
	}
	c.mu.used += added
	for _, e := range slices.Backward(built) {
		if added > c.size && e.users == 0 { // it would displace everything, and still not fit
			c.evictLocked(e)
		}
	}
	for before := 0; c.mu.used > c.size && before != len(c.mu.entries); { // an eviction can leave parts unused
		before = len(c.mu.entries)
		for _, e := range c.mu.entries {
			if e.users == 0 {
				c.evictLocked(e)
			}
			if c.mu.used <= c.size {
				break
			}
		}
	}
}

func (c *cache) releaseLocked(entries []*entry) {
	for _, e := range entries {
		e.users--
	}
}

func (c *cache) evictLocked(e *entry) {
	delete(c.mu.entries, e.key)
	c.mu.used -= e.size
	c.releaseLocked(e.parts)
}

func (c *cache) used() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.used
}
