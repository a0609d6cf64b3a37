package commitlog

import (
	"context"
	"sync"
	"sync/atomic"
)

// Changes orders a set of logs by their last change, so that a periodic task visits only those that have changed since
// its previous run. A log changes with its offsets, segments, recovery point, configuration, leader epochs, producers,
// transaction indexes and corrupt ranges, and when it fails. The zero value is empty. It is safe for concurrent use.
type Changes struct {
	// round increases with each read. A log takes mu only for its first change in a round.
	round atomic.Int64

	mu        sync.Mutex // a leaf lock
	newest    *changeEntry
	removedIn int64         // the round of the last removal
	next      chan struct{} // closed by the next change; nil if nobody waits for it
}

// A Cursor is the position of one task in a Changes. The zero value is before all changes.
type Cursor int64

// A changeEntry is the place of a log in a Changes, whose mutex guards all writes.
type changeEntry struct {
	list         atomic.Pointer[Changes] // nil unless the log is in one
	round        atomic.Int64            // of the last change
	log          *Log
	newer, older *changeEntry
}

// Add adds a log, which counts as its change. A log can be in only one Changes.
func (c *Changes) Add(l *Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := &l.offsets.change
	e.log = l
	e.list.Store(c)
	c.moveToFrontLocked(e)
}

// Remove removes a log.
func (c *Changes) Remove(l *Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l.offsets.change.list.Store(nil)
	c.unlinkLocked(&l.offsets.change)
	c.removedIn = c.round.Load()
}

// Since returns the logs that have changed after cursor, and whether any was removed. It advances cursor.
func (c *Changes) Since(cursor *Cursor) (changed []*Log, removed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	from := int64(*cursor)
	*cursor = Cursor(c.round.Add(1))
	for e := c.newest; e != nil && e.round.Load() >= from; e = e.older {
		changed = append(changed, e.log)
	}
	return changed, c.removedIn >= from
}

// Await returns when a log has changed after cursor, or when ctx ends.
func (c *Changes) Await(ctx context.Context, cursor Cursor) {
	c.mu.Lock()
	if c.newest != nil && c.newest.round.Load() >= int64(cursor) {
		c.mu.Unlock()
		return
	}
	if c.next == nil {
		c.next = make(chan struct{})
	}
	next := c.next
	c.mu.Unlock()
	select {
	case <-next:
	case <-ctx.Done():
	}
}

// MarkChanged makes the periodic tasks visit the log in their next run. A task calls it if it has work left.
func (l *Log) MarkChanged() { l.offsets.change.mark() }

// mark must be called after the change has become visible.
func (e *changeEntry) mark() {
	c := e.list.Load()
	// A log that has already changed in this round is due for every task, so a busy log need not take the lock.
	if c == nil || e.round.Load() == c.round.Load() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.list.Load() == c { // the log may have been removed during the wait for the lock
		c.moveToFrontLocked(e)
	}
}

func (c *Changes) moveToFrontLocked(e *changeEntry) {
	c.unlinkLocked(e)
	if c.newest != nil {
		c.newest.newer = e
	}
	e.older = c.newest
	c.newest = e
	e.round.Store(c.round.Load())
	if c.next != nil {
		close(c.next)
		c.next = nil
	}
}

func (c *Changes) unlinkLocked(e *changeEntry) {
	if c.newest == e {
		c.newest = e.older
	}
	if e.newer != nil {
		e.newer.older = e.older
	}
	if e.older != nil {
		e.older.newer = e.newer
	}
	e.newer, e.older = nil, nil
}
