package rpc

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
)

const (
	// shareRequestsInFlight is how many requests a lane has in flight before further calls wait and share a request.
	shareRequestsInFlight = 2
	// shareItemsMax limits the calls and state batches in one request.
	shareItemsMax = 1000
)

// A shareLaneKey identifies the calls that can share a request.
type shareLaneKey struct {
	broker int32
	op     sharestate.Op
	group  string
}

// A shareLane has the calls that wait because their lane has too many requests in flight.
type shareLane struct {
	// ShareStates.mu guards both fields.
	//
	// Invariant: inFlight <= shareRequestsInFlight, and they are equal while a call is waiting.
	inFlight int
	waiting  []*shareCall
}

type shareCall struct {
	request sharestate.Request
	done    chan sharestate.Result // buffered
}

// remote makes one attempt with the coordinator on another broker. If the lane has room, the calling goroutine sends the
// request itself, so a call never waits for others to join it.
func (s *ShareStates) remote(ctx context.Context, broker int32, r sharestate.Request) (sharestate.State, error) {
	key := shareLaneKey{broker, r.Op, r.Key.Group}
	s.mu.Lock()
	lane := s.mu.lanes[key]
	if lane == nil {
		lane = &shareLane{}
		s.mu.lanes[key] = lane
	}
	if lane.inFlight < shareRequestsInFlight {
		lane.inFlight++
		s.mu.Unlock()
		result := s.exchange(ctx, broker, []sharestate.Request{r})[0]
		s.handOver(key, lane)
		return result.State, result.Err
	}
	r.State.Batches = slices.Clone(r.State.Batches) // the sender may still read them after ctx has ended
	call := &shareCall{r, make(chan sharestate.Result, 1)}
	lane.waiting = append(lane.waiting, call)
	s.mu.Unlock()
	select {
	case result := <-call.done:
		return result.State, result.Err
	case <-ctx.Done():
		s.mu.Lock()
		defer s.mu.Unlock()
		lane.waiting = slices.DeleteFunc(lane.waiting, func(c *shareCall) bool { return c == call })
		return sharestate.State{}, ctx.Err()
	}
}

// handOver passes the caller's place in a lane to a goroutine that sends the waiting calls, or frees it if there are none.
func (s *ShareStates) handOver(key shareLaneKey, lane *shareLane) {
	s.mu.Lock()
	defer s.mu.Unlock()
	requests, calls := s.takeLocked(key, lane)
	if len(requests) == 0 {
		return
	}
	s.senders.Go(func() {
		for len(requests) > 0 {
			for i, result := range s.exchange(s.life, key.broker, requests) {
				for _, c := range calls[i] {
					c.done <- result
				}
			}
			s.mu.Lock()
			requests, calls = s.takeLocked(key, lane)
			s.mu.Unlock()
		}
	})
}

// takeLocked removes the calls for the next request from a lane. It returns one item per share partition, and the calls that
// wait for each. If there are none, it frees the caller's place in the lane.
//
// Kafka returns one result per share partition. Writes with the same epochs are therefore merged, and other repeats stay in
// the lane.
func (s *ShareStates) takeLocked(key shareLaneKey, lane *shareLane) (requests []sharestate.Request, calls [][]*shareCall) {
	indexes, items := map[sharestate.Key]int{}, 0
	lane.waiting = slices.DeleteFunc(lane.waiting, func(c *shareCall) bool {
		change := c.request.State
		switch i, repeated := indexes[c.request.Key]; {
		case s.life.Err() != nil:
			c.done <- sharestate.Result{Err: unreachable{s.life.Err()}}
		case items >= shareItemsMax:
			return false
		case !repeated:
			indexes[c.request.Key] = len(requests)
			requests, calls = append(requests, c.request), append(calls, []*shareCall{c})
		case key.op == sharestate.Write && change.StateEpoch == requests[i].State.StateEpoch && change.LeaderEpoch == requests[i].State.LeaderEpoch:
			requests[i].State.Merge(change)
			calls[i] = append(calls[i], c)
		default:
			return false
		}
		items += 1 + len(change.Batches)
		return true
	})
	if len(requests) == 0 {
		lane.inFlight--
		if lane.inFlight == 0 {
			delete(s.mu.lanes, key)
		}
	}
	return requests, calls
}
