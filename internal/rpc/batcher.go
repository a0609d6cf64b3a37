package rpc

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// requestsAtOnce is how many requests a lane sends without waiting for further calls.
	requestsAtOnce = 2
	// requestsMax limits the requests that a lane has in flight.
	requestsMax = 8
	// gatherMin is how long calls wait for others when requestsAtOnce requests are in flight. The time doubles with each
	// further request, so that a burst of calls does not use up the lane before the first response can arrive.
	gatherMin = time.Millisecond
	// itemsMax limits the calls, and the partitions or ranges in them, that share one request.
	itemsMax = 1000
)

// A batcher lets concurrent calls share a request to another node, so that their number per round trip is not limited. Calls
// with the same key form a lane.
//
// While its lane is nearly idle, a call is sent at once by its own goroutine. Otherwise it waits until one of the lane's
// requests completes or the gathering time is over. On a fast network, the former happens first.
type batcher[Key comparable, Call, Result any] struct {
	// send makes one request, and returns one result for each call.
	send func(ctx context.Context, key Key, calls []Call) ([]Result, error)
	// newFilter returns a function that is called for the waiting calls in order, and reports whether each joins the next
	// request. It must accept the first.
	newFilter func() func(Call) bool

	life    context.Context // of the shared requests; canceled by close
	end     context.CancelFunc
	senders sync.WaitGroup

	// mu guards lanes and their fields. It is not held during a request.
	mu struct {
		sync.Mutex
		lanes map[Key]*lane[Call, Result] // only those with a request in flight
	}
}

// A lane is the state of one key.
//
// Invariant: until the batcher is closed, a call waits only while a request is in flight, whose completion dispatches it.
type lane[Call, Result any] struct {
	inFlight int
	waiting  []*waitingCall[Call, Result]
	timer    *time.Timer // ends the gathering time; nil if it is not running
}

// A waitingCall has its result and err once done is closed.
type waitingCall[Call, Result any] struct {
	call   Call
	result Result
	err    error
	done   chan struct{}
}

func newBatcher[Key comparable, Call, Result any](send func(context.Context, Key, []Call) ([]Result, error), newFilter func() func(Call) bool) *batcher[Key, Call, Result] {
	b := &batcher[Key, Call, Result]{send: send, newFilter: newFilter}
	b.life, b.end = context.WithCancel(context.Background())
	b.mu.lanes = map[Key]*lane[Call, Result]{}
	return b
}

// do makes one attempt to send a call. If ctx ends first, the call may still be read and sent after do has returned.
func (b *batcher[Key, Call, Result]) do(ctx context.Context, key Key, call Call) (none Result, _ error) {
	b.mu.Lock()
	l := b.mu.lanes[key]
	if l == nil {
		l = new(lane[Call, Result])
		b.mu.lanes[key] = l
	}
	if l.inFlight < requestsAtOnce && len(l.waiting) == 0 {
		l.inFlight++
		b.mu.Unlock()
		defer b.completed(key, l)
		results, err := b.send(ctx, key, []Call{call})
		if err != nil {
			return none, err
		}
		return results[0], nil
	}
	w := &waitingCall[Call, Result]{call: call, done: make(chan struct{})}
	l.waiting = append(l.waiting, w)
	b.gatherLocked(key, l)
	b.mu.Unlock()
	err := net.ErrClosed
	select {
	case <-w.done:
		return w.result, w.err
	case <-b.life.Done():
	case <-ctx.Done():
		err = ctx.Err()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	l.waiting = slices.DeleteFunc(l.waiting, func(other *waitingCall[Call, Result]) bool { return other == w })
	return none, err
}

// gatherLocked starts the gathering time if calls are waiting and the lane has room for another request.
func (b *batcher[Key, Call, Result]) gatherLocked(key Key, l *lane[Call, Result]) {
	if l.timer != nil || len(l.waiting) == 0 || l.inFlight == requestsMax {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(gatherMin<<max(l.inFlight-requestsAtOnce, 0), func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if l.timer == timer {
			b.dispatchLocked(key, l)
		}
	})
	l.timer = timer
}

// completed passes the place of a request to the waiting calls.
func (b *batcher[Key, Call, Result]) completed(key Key, l *lane[Call, Result]) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l.inFlight--
	b.dispatchLocked(key, l)
	if l.inFlight == 0 {
		delete(b.mu.lanes, key)
	}
}

// dispatchLocked starts a request for the waiting calls, if there are any. The lane must have room for it.
func (b *batcher[Key, Call, Result]) dispatchLocked(key Key, l *lane[Call, Result]) {
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
	if len(l.waiting) == 0 || b.life.Err() != nil {
		return
	}
	var taken []*waitingCall[Call, Result]
	var calls []Call
	joins := b.newFilter()
	l.waiting = slices.DeleteFunc(l.waiting, func(w *waitingCall[Call, Result]) bool {
		if !joins(w.call) {
			return false
		}
		taken, calls = append(taken, w), append(calls, w.call)
		return true
	})
	l.inFlight++
	b.senders.Go(func() {
		results, err := b.send(b.life, key, calls)
		b.completed(key, l)
		for i, w := range taken {
			w.err = err
			if err == nil {
				w.result = results[i]
			}
			close(w.done)
		}
	})
	b.gatherLocked(key, l)
}

// close fails the waiting calls, and waits for the shared requests.
func (b *batcher[Key, Call, Result]) close() {
	b.mu.Lock()
	b.end()
	b.mu.Unlock()
	b.senders.Wait()
}

// distinct returns a batcher's newFilter for an API whose response has one result per ID. describe returns the ID of a call
// and its number of items.
func distinct[Call any, ID comparable](describe func(Call) (id ID, items int)) func() func(Call) bool {
	return func() func(Call) bool {
		seen, total := map[ID]bool{}, 0
		return func(c Call) bool {
			id, items := describe(c)
			if seen[id] || total >= itemsMax {
				return false
			}
			seen[id], total = true, total+max(items, 1)
			return true
		}
	}
}
