package purgatory

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// An Operation waits for a signal from any of its Lists. Only one goroutine may call its methods; the Lists signal it
// from other goroutines.
type Operation struct {
	signal  chan struct{} // holds one signal
	missing atomic.Int64  // bytes until the next signal; if not positive, every Wake signals
	takes   atomic.Int64  // see Queue
	offset  int64         // Reach signals from this offset on; constant while a List is watched
	watches []Watch
	timer   *time.Timer
	call    func() // if not nil, is called instead of signalling

	// changed holds the tracking watches whose List has changed. It is locked after List.mu.
	changed struct {
		sync.Mutex
		watches []*Watch
	}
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
	return &Operation{call: f, watches: make([]Watch, 0, 1)}
}

// Start prepares o to watch at most n Lists. Until Expect is called, every Wake signals o.
func (o *Operation) Start(n int) {
	o.clearSignal()
	o.offset = 0
	if cap(o.watches) < n {
		o.watches = make([]Watch, 0, n)
	}
}

// Watch adds o to l. It panics if o would watch more lists than were passed to Start.
func (o *Operation) Watch(l *List) {
	if len(o.watches) == cap(o.watches) {
		panic("BUG: an operation watches more lists than it announced")
	}
	o.watches = append(o.watches, Watch{})
	l.add(&o.watches[len(o.watches)-1], o, nil) // the address is stable, because Start reserved the capacity
}

// Track makes the next change of l add item to those that Changed yields, whether or not o is waiting then. The caller owns w,
// and must stop it in the end. It must call Track again for an item that has changed, before it looks at that item.
func (o *Operation) Track(l *List, w *Watch, item any) {
	if w.list != l {
		w.Stop()
	}
	l.add(w, o, item)
}

// Changed calls visit for each tracked item that has changed since the last call. Every later change signals o, until Expect is
// called. visit must not use a List or a Watch.
func (o *Operation) Changed(visit func(item any)) {
	o.clearSignal()
	o.changed.Lock()
	defer o.changed.Unlock()
	for _, w := range o.changed.watches {
		w.changed = false
		visit(w.item)
	}
	clear(o.changed.watches)
	o.changed.watches = o.changed.watches[:0]
}

func (o *Operation) clearSignal() {
	o.missing.Store(0)
	select {
	case <-o.signal:
	default:
	}
}

// Expect sets the number of bytes, summed over all Lists, after which o is signalled.
func (o *Operation) Expect(n int64) { o.missing.Store(n) }

// Queue tells List.WakeFirst that o takes the bytes if there are at least n. With 0, o is only told of the change.
func (o *Operation) Queue(n int64) { o.takes.Store(n) }

// ExpectOffset makes List.Reach skip o below offset. Call it between Start and the first Watch.
func (o *Operation) ExpectOffset(offset int64) { o.offset = offset }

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

// Stop removes o from the Lists that were passed to Watch.
func (o *Operation) Stop() {
	for i := range o.watches {
		o.watches[i].Stop()
		o.watches[i] = Watch{}
	}
	o.watches = o.watches[:0]
}
