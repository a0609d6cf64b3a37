package purgatory

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// A List holds the operations that watch one key. The zero value is an empty list. All methods are safe for concurrent
// use.
type List struct {
	count atomic.Int32 // number of watches; lets Wake skip the lock when there are none

	// mu guards the links of all watches in the list.
	//
	// Invariant: count is the length of the list whenever mu is free.
	mu struct {
		sync.Mutex
		head *watch
	}
}

// A watch ties an operation to a list.
type watch struct {
	prev, next *watch
	list       *List
	op         *Operation
}

// Len returns how many operations watch l.
func (l *List) Len() int { return int(l.count.Load()) }

// Wake reports that n bytes have arrived. It signals the operations whose expected byte count is now reached.
func (l *List) Wake(n int64) {
	if l.count.Load() == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for w := l.mu.head; w != nil; w = w.next {
		w.op.arrived(n)
	}
}

// WakeAll signals every operation. Use it for events other than new bytes.
func (l *List) WakeAll() { l.Wake(math.MaxInt64 >> 1) }

// Reach reports that a watermark has reached offset. It signals every operation but those that expect a higher offset.
func (l *List) Reach(offset int64) {
	if l.count.Load() == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for w := l.mu.head; w != nil; w = w.next {
		if w.op.offset <= offset {
			w.op.Signal()
		}
	}
}

// An Operation waits for a signal from any of its Lists. Only one goroutine may call its methods; the Lists signal it
// from other goroutines.
type Operation struct {
	signal  chan struct{} // holds one signal
	missing atomic.Int64  // bytes until the next signal; if not positive, every Wake signals
	offset  int64         // Reach signals from this offset on; constant while a List is watched
	watches []watch
	timer   *time.Timer
	call    func() // if not nil, is called instead of signalling
}

// New returns an Operation that watches no List. It can be reused after Stop.
func New() *Operation {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return &Operation{signal: make(chan struct{}, 1), timer: t}
}

// NewCallback returns an Operation that can watch one List, and calls f instead of being waited for. f runs on the waking
// goroutine while the List is locked, so it must be quick and must not use the List.
func NewCallback(f func()) *Operation {
	return &Operation{call: f, watches: make([]watch, 0, 1)}
}

// Start prepares o to watch at most n Lists. Until Expect is called, every Wake signals o.
func (o *Operation) Start(n int) {
	o.missing.Store(0)
	o.offset = 0
	select {
	case <-o.signal: // discard a signal left from the previous use
	default:
	}
	if cap(o.watches) < n {
		o.watches = make([]watch, 0, n)
	}
}

// Watch adds o to l. It panics if o would watch more lists than were passed to Start.
func (o *Operation) Watch(l *List) {
	if len(o.watches) == cap(o.watches) {
		panic("BUG: an operation watches more lists than it announced")
	}
	o.watches = append(o.watches, watch{list: l, op: o})
	w := &o.watches[len(o.watches)-1] // the address is stable, because Start reserved the capacity
	l.mu.Lock()
	defer l.mu.Unlock()
	w.next = l.mu.head
	if w.next != nil {
		w.next.prev = w
	}
	l.mu.head = w
	l.count.Add(1)
}

// Expect sets the number of bytes, summed over all Lists, after which o is signalled.
func (o *Operation) Expect(n int64) { o.missing.Store(n) }

// ExpectOffset makes List.Reach skip o below offset. Call it between Start and the first Watch.
func (o *Operation) ExpectOffset(offset int64) { o.offset = offset }

func (o *Operation) arrived(n int64) {
	if o.missing.Add(-n) > 0 {
		return
	}
	o.missing.Store(0) // prevents underflow
	o.Signal()
}

// Signal ends the current or the next Wait. Any goroutine may call it.
func (o *Operation) Signal() {
	if o.call != nil {
		o.call()
		return
	}
	select {
	case o.signal <- struct{}{}:
	default:
	}
}

// A Reason says why Wait returned.
type Reason int

// The results of Wait.
const (
	Signalled Reason = iota // a List signalled; check the condition again
	Expired                 // the deadline passed
	Cancelled               // the context was cancelled
)

// Wait blocks until o is signalled, the deadline passes, or ctx is done.
func (o *Operation) Wait(ctx context.Context, deadline time.Time) Reason {
	select {
	case <-o.signal:
		return Signalled
	default:
	}
	left := time.Until(deadline)
	if left <= 0 {
		return Expired
	}
	o.timer.Reset(left)
	defer o.timer.Stop()
	select {
	case <-o.signal:
		return Signalled
	case <-o.timer.C:
		return Expired
	case <-ctx.Done():
		return Cancelled
	}
}

// Stop removes o from all its Lists.
func (o *Operation) Stop() {
	for i := range o.watches {
		o.watches[i].unlink()
		o.watches[i] = watch{}
	}
	o.watches = o.watches[:0]
}

func (w *watch) unlink() {
	w.list.mu.Lock()
	defer w.list.mu.Unlock()
	if w.prev != nil {
		w.prev.next = w.next
	} else {
		w.list.mu.head = w.next
	}
	if w.next != nil {
		w.next.prev = w.prev
	}
	w.list.count.Add(-1)
}
