package share

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/purgatory"
)

// A waitQueue holds the fetches that wait on a share partition, oldest first. Its mutex is never held for long, so an
// append to the log may take it.
type waitQueue struct {
	len atomic.Int32

	mu         sync.Mutex
	head, tail *waiter
}

// A waiter is a fetch's place in one waitQueue.
type waiter struct {
	prev, next *waiter
	op         *purgatory.Operation // nil unless it is queued
	minBytes   int
}

func (q *waitQueue) add(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w.prev = q.tail
	if q.tail == nil {
		q.head = w
	} else {
		q.tail.next = w
	}
	q.tail = w
	q.len.Add(1)
}

func (q *waitQueue) remove(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if w.prev == nil {
		q.head = w.next
	} else {
		w.prev.next = w.next
	}
	if w.next == nil {
		q.tail = w.prev
	} else {
		w.next.prev = w.prev
	}
	*w = waiter{}
	q.len.Add(-1)
}

// wakeFirst signals the oldest fetch. If that one waits for a minimum of bytes, it also signals the later ones that need
// fewer.
func (q *waitQueue) wakeFirst() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for w, least := q.head, math.MaxInt; w != nil && least > 1; w = w.next {
		if w.minBytes < least {
			least = w.minBytes
			w.op.Signal()
		}
	}
}

func (q *waitQueue) wakeAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for w := q.head; w != nil; w = w.next {
		w.op.Signal()
	}
}
