package purgatory

import (
	"math"
	"sync"
	"sync/atomic"
)

// A List holds the operations that watch one key, oldest first. The zero value is an empty list. All methods are safe for
// concurrent use.
type List struct {
	count atomic.Int32 // number of watches; lets Wake skip the lock when there are none

	// mu guards the links of all watches in the list, which form a ring.
	//
	// Invariant: count is the length of the ring whenever mu is free.
	mu struct {
		sync.Mutex
		head *Watch
	}
}

// A Watch ties an operation to a list. The zero value watches nothing. It must not be copied while it is in use.
type Watch struct {
	prev, next *Watch // nil unless it is in the list
	list       *List
	op         *Operation
	item       any  // nil unless the watch is from Operation.Track
	changed    bool // it is in Operation.changed, whose mutex guards this field
}

// Len returns how many operations watch l.
func (l *List) Len() int { return int(l.count.Load()) }

// Waiting is like Len, but omits the operations that track l without waiting.
func (l *List) Waiting() (n int) {
	for w := range l.watches {
		if w.item == nil || w.op.missing.Load() > 0 || w.op.takes.Load() > 0 {
			n++
		}
	}
	return n
}

// watches yields the watches while the list is locked. The loop may remove the current one.
func (l *List) watches(yield func(*Watch) bool) {
	if l.count.Load() == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	next := l.mu.head
	for range l.count.Load() {
		w := next
		next = w.next
		if !yield(w) {
			return
		}
	}
}

// Wake reports a change that has brought n bytes, which may be 0. It signals the operations whose expected byte count is now
// reached.
func (l *List) Wake(n int64) {
	for w := range l.watches {
		w.recordChange()
		if w.op.missing.Add(-n) <= 0 {
			l.signalLocked(w)
		}
	}
}

// WakeAll signals every operation. Use it for events other than new bytes.
func (l *List) WakeAll() {
	for w := range l.watches {
		w.recordChange()
		l.signalLocked(w)
	}
}

// WakeFirst is for bytes that only one operation can take. It signals the oldest one that has called Queue, which must call
// WakeFirst again if it leaves any. If that one needs several bytes, WakeFirst also signals the later ones that need fewer.
func (l *List) WakeFirst() {
	least := int64(math.MaxInt64)
	for w := range l.watches {
		w.recordChange()
		switch takes := w.op.takes.Load(); {
		case takes == 0:
			l.signalLocked(w)
		case takes < least:
			least = takes
			w.op.Signal()
		}
		if least == 1 {
			return
		}
	}
}

// Reach reports that a watermark has reached offset. It signals every operation but those that expect a higher offset.
func (l *List) Reach(offset int64) {
	for w := range l.watches {
		if w.op.offset <= offset {
			w.op.Signal()
		}
	}
}

// signalLocked signals the operation of w. A tracking watch has nothing more to report, and leaves the list, so that an
// abandoned operation costs later changes nothing.
func (l *List) signalLocked(w *Watch) {
	if w.item != nil {
		l.removeLocked(w)
	}
	w.op.missing.Store(0)
	w.op.Signal()
}

// add appends w, unless it is in the list.
func (l *List) add(w *Watch, o *Operation, item any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.next != nil {
		return
	}
	w.list, w.op, w.item = l, o, item
	if l.mu.head == nil {
		l.mu.head, w.prev = w, w
	}
	w.prev, w.next = l.mu.head.prev, l.mu.head
	w.prev.next, w.next.prev = w, w
	l.count.Add(1)
}

func (l *List) removeLocked(w *Watch) {
	switch w {
	case w.next:
		l.mu.head = nil
	case l.mu.head:
		l.mu.head = w.next
	}
	w.prev.next, w.next.prev = w.next, w.prev
	w.prev, w.next = nil, nil
	l.count.Add(-1)
}

// Stop removes w from its list, if it has one. Operation.Changed may still yield its item once.
func (w *Watch) Stop() {
	l := w.list
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.next != nil {
		l.removeLocked(w)
	}
	w.list = nil
}

func (w *Watch) recordChange() {
	if w.item == nil {
		return
	}
	changed := &w.op.changed
	changed.Lock()
	defer changed.Unlock()
	if !w.changed {
		w.changed, changed.watches = true, append(changed.watches, w)
	}
}
