package purgatory

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// Each writer waits until the reader has seen its last change, so one lost change ends the wait at the deadline.
func TestTrackLosesNoChange(t *testing.T) {
	type item struct {
		list    List
		watch   Watch
		pending atomic.Bool
		seen    chan struct{}
	}
	const writers, changes = 8, 5000
	bubble.Test(t, func(t *testing.T) {
		var active []*item
		for range writers {
			it := &item{seen: make(chan struct{}, 1)}
			active = append(active, it)
			go func() {
				for range changes {
					it.list.Wake(0)
					it.pending.Store(true)
					it.list.Wake(1)
					<-it.seen
				}
			}()
		}
		o, left := New(), writers*changes
		for {
			for _, it := range active {
				o.Track(&it.list, &it.watch, it)
				if it.pending.Load() {
					it.pending.Store(false)
					it.seen <- struct{}{}
					left--
				}
			}
			if left == 0 {
				return
			}
			o.Expect(1)
			reason := o.Wait(t.Context(), time.Now().Add(time.Hour))
			if reason != Signalled {
				t.Fatalf("a change was lost, with %d to go", left)
			}
			active = active[:0]
			o.Changed(func(changed any) { active = append(active, changed.(*item)) })
		}
	})
}
