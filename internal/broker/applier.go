package broker

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// An applier passes metadata changes from the quorum's publisher to the broker, one at a time and in order. Normally the publisher
// waits for each change. Applying a change can block on a disk, so while a disk has stalled the publisher continues without
// waiting. Otherwise one data disk would stop the controller on this node, and clients would get outdated metadata from it.
type applier struct {
	apply   func(*metadata.Delta)
	onStall func() <-chan struct{} // returns a channel that is closed when a disk has stalled

	// mu guards busy and writes to ahead.
	mu    sync.Mutex
	busy  chan struct{}                  // nil when idle; closed when the goroutine that applies changes is done
	ahead atomic.Pointer[metadata.Image] // the newest image while the publisher is not waiting, otherwise nil

	skipped atomic.Pointer[metadata.Image] // the newest image while applyUnlessReplaced skips changes, otherwise nil
	applied atomic.Int64                   // counts the changes
	base    atomic.Pointer[metadata.Image] // the result of the last change that was applied completely
}

// deliver is the subscriber. Changes that arrive while an earlier one is blocked are merged into one.
func (a *applier) deliver(_ *metadata.Image, d *metadata.Delta) {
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
func (a *applier) begin(img *metadata.Image) <-chan struct{} {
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
func (a *applier) after(applied *metadata.Image) *metadata.Delta {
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

// running returns how many changes have been applied, and whether one is being applied.
func (a *applier) running() (applied int64, busy bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.applied.Load(), a.busy != nil
}

// busyAfter returns the image that the running change starts from. It is nil if no change is running, or only the first.
func (a *applier) busyAfter() *metadata.Image {
	_, busy := a.running()
	if !busy {
		return nil
	}
	return a.base.Load()
}

// wait returns when no change is being applied. The publisher must have ended.
func (a *applier) wait(context.Context) error {
	a.mu.Lock()
	busy := a.busy
	a.mu.Unlock()
	if busy != nil {
		<-busy
	}
	return nil
}

// image returns the metadata that clients are served with.
func (b *Broker) image() *metadata.Image {
	if img := cmp.Or(b.applier.ahead.Load(), b.applier.skipped.Load()); img != nil {
		return img
	}
	return b.replicas.Image()
}

// onStall implements applier.onStall. A standalone node always waits, because its responses promise that a change is in
// effect and no other node depends on it.
func (b *Broker) onStall() <-chan struct{} {
	if !b.mode.Clustered() {
		return nil
	}
	return b.disks.OnStall()
}

// applyUnlessReplaced applies a delta, unless another process has registered with this node.id. The metadata then
// describes that process's replicas. This one must neither lead them, nor truncate or delete its own logs, which may be the
// better copies. If it registers again, it applies the changes that it has skipped.
func (b *Broker) applyUnlessReplaced(d *metadata.Delta) {
	if b.lifecycle != nil && b.lifecycle.Replaced(d.After) {
		if b.applier.skipped.Swap(d.After) == nil {
			b.resignAll()
		}
		return
	}
	if b.applier.skipped.Swap(nil) != nil {
		d = metadata.Diff(b.replicas.Image(), d.After)
	}
	b.apply(d)
}

// resignAll ends all leaderships of this process, because its registration has ended.
func (b *Broker) resignAll() {
	b.replicas.Partitions(func(p *replica.Partition) {
		if s := p.State(); s.Leading {
			b.replicas.Resign(p.ID(), p.TopicID(), s.LeaderEpoch)
		}
	})
}
