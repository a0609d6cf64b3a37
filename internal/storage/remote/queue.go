package remote

import (
	"context"
	"slices"
)

// A waiter is a reader whose download the limits do not allow yet.
type waiter struct {
	seg      *Segment
	item     int32
	plan     func() download
	entry    *entry        // with a reference; set under cache.mu before admitted is closed
	admitted chan struct{} // nil unless the reader is queued
}

// join returns the entry of an item with a reference. If the item needs a download, the reader waits until the readers
// before it have started theirs and the limits allow one more.
func (c *cache) join(ctx context.Context, seg *Segment, item int32, plan func() download) (_ *entry, err error) {
	w := &waiter{seg: seg, item: item, plan: plan}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stats.Misses++
	if c.admit(w, len(c.queue) == 0) {
		return w.entry, nil
	}
	w.admitted = make(chan struct{})
	c.queue = append(c.queue, w)
	c.mu.Unlock()
	select {
	case <-w.admitted:
	case <-c.ctx.Done():
		err = ErrClosed
	case <-ctx.Done():
		err = ctx.Err()
	}
	c.mu.Lock()
	if w.entry != nil {
		return w.entry, nil
	}
	c.queue = slices.DeleteFunc(c.queue, func(other *waiter) bool { return other == w })
	c.admitQueued()
	return nil, err
}

// admit gives a waiter its entry, if that exists or if the waiter is the first and its download can start. The caller must
// hold mu.
func (c *cache) admit(w *waiter, first bool) bool {
	if c.lacks(w.seg, w.item, forReader) && !(first && c.start(w.seg, w.plan(), forReader)) {
		return false
	}
	w.entry = c.entries[keyOf(w.seg, w.item)]
	w.entry.references++
	w.entry.awaited = true
	return true
}

// admitQueued starts the downloads of the waiters in order. The caller must hold mu.
func (c *cache) admitQueued() {
	left := c.queue[:0]
	for _, w := range c.queue {
		if c.admit(w, len(left) == 0) {
			close(w.admitted)
		} else {
			left = append(left, w)
		}
	}
	clear(c.queue[len(left):])
	c.queue = left
}

// startEarly is start for items that no reader waits for yet. It never overtakes a waiter.
func (c *cache) startEarly(seg *Segment, d download, p priority) bool {
	return len(c.queue) == 0 && c.start(seg, d, p)
}
