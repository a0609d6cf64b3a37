package logdir

import (
	"container/heap"
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// deletions is the queue of delayed removals: of files that logs have renamed to *.deleted, and of whole partitions.
// Entries that remain at shutdown are dropped, and the next startup finds those files by name. It corresponds to
// Kafka's kafka-delete-logs task and the scheduled deletions of its logs.
type deletions struct {
	added  chan struct{} // capacity 1; signals a new earliest deadline
	halted atomic.Bool

	mu struct {
		sync.Mutex
		queue deletionHeap
	}
}

type deletion struct {
	due    time.Time
	remove func()
}

func (q *deletions) add(due time.Time, remove func()) {
	q.mu.Lock()
	heap.Push(&q.mu.queue, deletion{due, remove})
	first := q.mu.queue[0].due.Equal(due)
	q.mu.Unlock()
	if first { // the timer of run is set for a later deadline, or not at all
		select {
		case q.added <- struct{}{}:
		default:
		}
	}
}

// removeDue runs the removals that are due, and returns the deadline of the next one, if any. It stops early after
// Halt.
func (q *deletions) removeDue(now time.Time) (next time.Time, ok bool) {
	for {
		if q.halted.Load() {
			return time.Time{}, false
		}
		d, due := q.pop(now)
		if !due {
			queued := d.remove != nil // pop returns the zero value for an empty queue
			return d.due, queued
		}
		d.remove()
	}
}

// pop returns the earliest deletion, and removes it from the queue if it is due.
func (q *deletions) pop(now time.Time) (first deletion, due bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.mu.queue) == 0 {
		return deletion{}, false
	}
	if first = q.mu.queue[0]; first.due.After(now) {
		return first, false
	}
	heap.Pop(&q.mu.queue)
	return first, true
}

// run performs the removals as they become due, until ctx ends.
func (q *deletions) run(ctx context.Context, now func() time.Time) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.added:
		case <-timer.C:
		}
		if next, ok := q.removeDue(now()); ok {
			timer.Reset(next.Sub(now()))
		}
	}
}

// deletionHeap implements heap.Interface, ordered by deadline.
type deletionHeap []deletion

func (h deletionHeap) Len() int           { return len(h) }
func (h deletionHeap) Less(i, j int) bool { return h[i].due.Before(h[j].due) }
func (h deletionHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *deletionHeap) Push(x any)        { *h = append(*h, x.(deletion)) }

func (h *deletionHeap) Pop() any {
	last := len(*h) - 1
	d := (*h)[last]
	(*h)[last] = deletion{}
	*h = (*h)[:last]
	return d
}
