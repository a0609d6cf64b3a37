package replica

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A partialLeader has empty logs, and returns an error for partition 0.
type partialLeader struct {
	rejectingLeader
	observe func(*LeaderFetch) // runs on the fetcher's loop
}

func (l *partialLeader) Fetch(ctx context.Context, q *LeaderFetch) (*LeaderResponse, error) {
	a, err := l.rejectingLeader.Fetch(ctx, q)
	l.observe(q)
	a.SessionID = 1
	for i := range a.Partitions {
		if a.Partitions[i].Index != 0 {
			a.Partitions[i].Err = nil
		}
	}
	return a, err
}

// A partition that has failed, backs off or is removed does not make the fetcher visit the others.
func TestFetcherVisitsOnlyChangedPartitions(t *testing.T) {
	for err, wantRetries := range map[error]bool{ErrFencedLeaderEpoch: false, ErrUnknownTopicID: true} {
		bubble.Test(t, func(t *testing.T) {
			var visits, retries, removals int
			t.Cleanup(func() { // when the brokers have stopped
				if visits != retries || retries > 0 != wantRetries || removals != 1 {
					t.Errorf("%v: got %d visits, %d retries and %d removals, want one visit for each retry, and one removal", err, visits, retries, removals)
				}
			})
			var watched atomic.Pointer[fetcher]
			l := &partialLeader{each: err}
			l.observe = func(q *LeaderFetch) {
				if f := watched.Load(); f != nil && q == &f.request {
					visits += len(f.requested)
					retries += min(len(q.Partitions), 1)
					if slices.ContainsFunc(q.Forgotten, func(id PartitionID) bool { return id.Index == 2 }) {
						removals++
					}
				}
			}
			h := newReplicaHarness(t, 2, func(o *Options) { o.Follow.Leader = func(int32, int) Leader { return l } })
			h.create("t", 1, 40)
			time.Sleep(time.Second)
			watched.Store(h.nodes[2].partition(0).fetcher.fetcher)
			h.lead(2, 2)
			time.Sleep(5 * time.Second)
		})
	}
}
