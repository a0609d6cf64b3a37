package coordinator

import (
	"container/heap"
	"time"
)

// Timers is a set of deadlines with at most one per key. The zero value is empty. It is not safe for concurrent use,
// like the state machine that it belongs to.
type Timers[K comparable] struct {
	heap  timerHeap[K]
	byKey map[K]*timer[K]
	count uint64
}

type timer[K comparable] struct {
	key   K
	at    time.Time
	order uint64 // breaks ties: of equal deadlines, the one set first fires first
	index int    // position in the heap
}

// Set sets the deadline of key, replacing any previous one.
func (t *Timers[K]) Set(key K, at time.Time) {
	t.count++
	if existing, ok := t.byKey[key]; ok {
		existing.at, existing.order = at, t.count
		heap.Fix(&t.heap, existing.index)
		return
	}
	if t.byKey == nil {
		t.byKey = make(map[K]*timer[K])
	}
	n := &timer[K]{key: key, at: at, order: t.count}
	t.byKey[key] = n
	heap.Push(&t.heap, n)
}

// SetIfAbsent sets the deadline of key, unless it already has one.
func (t *Timers[K]) SetIfAbsent(key K, at time.Time) {
	if t.byKey[key] == nil {
		t.Set(key, at)
	}
}

// First returns the earliest deadline among keys, or the zero time if none of them has one.
func (t *Timers[K]) First(keys ...K) (at time.Time) {
	for _, key := range keys {
		if existing := t.byKey[key]; existing != nil && (at.IsZero() || existing.at.Before(at)) {
			at = existing.at
		}
	}
	return at
}

// Cancel removes the deadline of key, if it has one.
func (t *Timers[K]) Cancel(key K) {
	if existing, ok := t.byKey[key]; ok {
		heap.Remove(&t.heap, existing.index)
		t.forget(key)
	}
}

// Next returns the earliest deadline, or false if there is none.
func (t *Timers[K]) Next() (time.Time, bool) {
	if len(t.heap) == 0 {
		return time.Time{}, false
	}
	return t.heap[0].at, true
}

// PopDue removes and returns the key with the earliest deadline, if that deadline is not after now.
func (t *Timers[K]) PopDue(now time.Time) (key K, ok bool) {
	if len(t.heap) == 0 || t.heap[0].at.After(now) {
		return key, false
	}
	n := heap.Pop(&t.heap).(*timer[K])
	t.forget(n.key)
	return n.key, true
}

// forget removes a key whose timer has left the heap. It frees the room of earlier timers once most of them are gone.
func (t *Timers[K]) forget(key K) {
	const shrinkMin = 64
	delete(t.byKey, key)
	if cap(t.heap) > shrinkMin && len(t.heap) < cap(t.heap)/4 {
		t.heap, t.byKey = append(timerHeap[K](nil), t.heap...), Shrunk(t.byKey)
	}
}

type timerHeap[K comparable] []*timer[K]

func (h timerHeap[K]) Len() int { return len(h) }

func (h timerHeap[K]) Less(i, j int) bool {
	if !h[i].at.Equal(h[j].at) {
		return h[i].at.Before(h[j].at)
	}
	return h[i].order < h[j].order
}

func (h timerHeap[K]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *timerHeap[K]) Push(x any) {
	n := x.(*timer[K])
	n.index = len(*h)
	*h = append(*h, n)
}

func (h *timerHeap[K]) Pop() any {
	old := *h
	n := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return n
}
