package rpc

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
)

// A shareLane identifies the calls that can share a request. Kafka's requests are for one group.
type shareLane struct {
	broker int32
	op     sharestate.Op
	group  string
}

// remote makes one attempt with the coordinator on another broker.
func (s *ShareStates) remote(ctx context.Context, broker int32, r sharestate.Request) (sharestate.State, error) {
	r.State.Batches = slices.Clone(r.State.Batches) // they may still be read after ctx has ended
	result, err := s.batches.do(ctx, shareLane{broker, r.Op, r.Key.Group}, r)
	if err != nil {
		return sharestate.State{}, unreachable{fmt.Errorf("broker %d: %w", broker, err)}
	}
	return result.State, result.Err
}

// newShareFilter selects the calls for one request. Kafka returns one result per share partition, so a share partition may
// recur only in writes that can be merged, which are those with the same epochs.
func newShareFilter() func(sharestate.Request) bool {
	first, items := map[sharestate.Key]sharestate.State{}, 0
	return func(r sharestate.Request) bool {
		earlier, repeated := first[r.Key]
		mergeable := r.Op == sharestate.Write && r.State.StateEpoch == earlier.StateEpoch && r.State.LeaderEpoch == earlier.LeaderEpoch
		if items >= itemsMax || repeated && !mergeable {
			return false
		}
		first[r.Key], items = r.State, items+1+len(r.State.Batches)
		return true
	}
}

// exchange sends the calls that newShareFilter has selected in one request.
func (s *ShareStates) exchange(ctx context.Context, lane shareLane, calls []sharestate.Request) ([]sharestate.Result, error) {
	var merged []sharestate.Request
	indexes := map[sharestate.Key]int{}
	for _, r := range calls {
		if i, repeated := indexes[r.Key]; repeated {
			merged[i].State.Merge(r.State)
		} else {
			indexes[r.Key], merged = len(merged), append(merged, r)
		}
	}
	resp, err := s.o.Remote.Request(ctx, lane.broker, shareStateMessage(merged), 1)
	if err != nil {
		return nil, err
	}
	return shareResults(resp, calls), nil
}
