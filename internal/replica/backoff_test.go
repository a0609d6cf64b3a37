package replica

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A rejectingLeader has an empty log, and returns one error for every request or for every partition.
type rejectingLeader struct {
	Leader // nil; a follower of an empty log needs no other method

	whole, each error
	fetches     atomic.Int32
}

func (l *rejectingLeader) Fetch(_ context.Context, q *LeaderFetch) (*LeaderResponse, error) {
	l.fetches.Add(1)
	time.Sleep(50 * time.Millisecond) // virtual time
	a := &LeaderResponse{Err: l.whole}
	for _, p := range q.Partitions {
		a.Partitions = append(a.Partitions, ResponsePartition{PartitionID: p.PartitionID, Err: l.each})
	}
	return a, nil
}

func (l *rejectingLeader) LogOffsets(context.Context, string, int32, int32) (start, end int64, err error) {
	return 0, 0, nil
}

func (l *rejectingLeader) Close() {}

// A follower whose fetches are rejected retries quickly at first, then once per replica.fetch.backoff.ms. It logs the
// error once.
func TestFollowerBacksOff(t *testing.T) {
	f := func(l *rejectingLeader, least, most int32, lines int) {
		bubble.Test(t, func(t *testing.T) {
			var log strings.Builder
			t.Cleanup(func() { // when the brokers have stopped
				if got := strings.Count(log.String(), "level=WARN"); got != lines {
					t.Errorf("%v, %v: want %d warnings, got %s", l.whole, l.each, lines, &log)
				}
			})
			logger := slog.New(slog.NewTextHandler(&log, nil))
			h := newReplicaHarness(t, 2, func(o *Options) { o.Logger, o.Follow.Leader = logger, func(int32, int) Leader { return l } })
			h.create("t", 1, 1)
			time.Sleep(10 * time.Second)
			if got := l.fetches.Load(); got < least || got > most {
				t.Errorf("%v, %v: %d fetches in 10 s, want %d to %d", l.whole, l.each, got, least, most)
			}
		})
	}
	f(&rejectingLeader{whole: ErrSessionEpoch}, 12, 16, 1)
	f(&rejectingLeader{each: ErrUnknownTopicID}, 12, 16, 1)
	f(&rejectingLeader{each: ErrUnknownLeaderEpoch}, 24, 32, 1)           // more often while the leader may lack its election
	f(&rejectingLeader{each: commitlog.ErrOffsetOutOfRange}, 190, 210, 0) // not a failure: the follower resets its offset
}
