package applier

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
)

// An Applier passes metadata changes from the quorum's publisher to the broker, one at a time and in order. Normally the publisher
// waits for each change. Applying a change can block on a disk, so while a disk has stalled the publisher continues without
// waiting. Otherwise one data disk would stop the controller on this node, and clients would get stale metadata from it.
type Applier struct {
	apply   func(*metadata.Delta)
	onStall func() <-chan struct{}

	// mu guards busy and writes to ahead.
	// Invariant: ahead is nil while busy is nil.
	mu    sync.Mutex
	busy  chan struct{}                  // nil when idle; closed when the goroutine that applies changes is done
	ahead atomic.Pointer[metadata.Image] // the newest image while the publisher is not waiting, otherwise nil

	applied atomic.Int64                   // counts the changes
	base    atomic.Pointer[metadata.Image] // the result of the last change that was applied completely
}

// Follow applies the current image of q and all later changes. onStall returns a channel that is closed when a disk has
// stalled.
func (a *Applier) Follow(q *quorum.Quorum, apply func(*metadata.Delta), onStall func() <-chan struct{}) {
	a.apply, a.onStall = apply, onStall
	q.Subscribe(a.deliver)
}

// Ahead returns the newest image while the publisher is not waiting for it to be applied, and otherwise nil.
func (a *Applier) Ahead() *metadata.Image { return a.ahead.Load() }

// deliver is the subscriber. Changes that arrive while an earlier one is blocked are merged into one.
func (a *Applier) deliver(_ *metadata.Image, d *metadata.Delta) {
	done := a.begin(d.After)
	if done == nil {
		return
	}
	go func() {
		for next := d; next != nil; next = a.after(next.After) {
			a.apply(next)
			a.base.Store(next.After)
			a.applied.Add(1)
		}
	}()
	select {
	case <-done:
	case <-a.onStall():
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.busy != nil {
			a.ahead.Store(d.After)
		}
	}
}

// begin returns the new value of busy if the caller has to apply img, or nil if the goroutine that is still running will.
func (a *Applier) begin(img *metadata.Image) <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.busy != nil {
		a.ahead.Store(img)
		return nil
	}
	a.busy = make(chan struct{})
	return a.busy
}

// after returns the change that follows an applied image, or nil if there is none.
func (a *Applier) after(applied *metadata.Image) *metadata.Delta {
	a.mu.Lock()
	defer a.mu.Unlock()
	if newest := a.ahead.Load(); newest != nil && newest != applied {
		return metadata.Diff(applied, newest)
	}
	a.ahead.Store(nil)
	close(a.busy)
	a.busy = nil
	return nil
}

// Running returns how many changes have been applied, and whether one is being applied.
func (a *Applier) Running() (applied int64, busy bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.applied.Load(), a.busy != nil
}

// BusyAfter returns the image that the running change starts from. It is nil if no change is running, or only the first.
func (a *Applier) BusyAfter() *metadata.Image {
	_, busy := a.Running()
	if !busy {
		return nil
	}
	return a.base.Load()
}

// Wait returns when no change is being applied. The publisher must have ended.
func (a *Applier) Wait(context.Context) error {
	a.mu.Lock()
	busy := a.busy
	a.mu.Unlock()
	if busy != nil {
		<-busy
	}
	return nil
}
