package rpc

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A remoteShareCoordinator responds to each WriteShareGroupState request with the error that it returns.
type remoteShareCoordinator func(*kmsg.WriteShareGroupStateRequest) error

func (f remoteShareCoordinator) Request(_ context.Context, _ int32, req kmsg.Request, _ int16) (kmsg.Response, error) {
	write := req.(*kmsg.WriteShareGroupStateRequest)
	var code int16
	if err := f(write); err != nil {
		k, ok := err.(*kerr.Error)
		if !ok {
			return nil, err
		}
		code = k.Code
	}
	result := kmsg.WriteShareGroupStateResponseTopic{TopicID: write.Topics[0].TopicID}
	for _, p := range write.Topics[0].Partitions {
		result.Partitions = append(result.Partitions, kmsg.WriteShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
	}
	return &kmsg.WriteShareGroupStateResponse{Topics: []kmsg.WriteShareGroupStateResponseTopic{result}}, nil
}

// shareStatesOf returns a client on broker 1 whose coordinator is on broker 2. Topic t has two partitions.
func shareStatesOf(t *testing.T, remote remoteShareCoordinator) *ShareStates {
	p := metadata.NewPartitionRecord()
	p.TopicID, p.PartitionID, p.Leader, p.Replicas, p.ISR = topicID(2), 0, 2, []int32{2}, []int32{2}
	img, _, err := clusterImage(t, nil, 1, 1).Apply([]metadata.Record{&metadata.TopicRecord{Name: topic.ShareGroupState, TopicID: topicID(2)}, p}, 100, 1)
	if err != nil {
		t.Fatal(err)
	}
	s := NewShareStates(ShareStatesOptions{
		NodeID: 1, Remote: remote, Metadata: func() *metadata.Image { return img }, Changed: func() <-chan struct{} { return nil }, RetryFor: 30 * time.Second,
	})
	t.Cleanup(s.Close)
	return s
}

// Calls that wait share a request, in which no share partition occurs twice.
func TestShareStatesBatchWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		requests := make(chan *kmsg.WriteShareGroupStateRequest)
		s := shareStatesOf(t, func(req *kmsg.WriteShareGroupStateRequest) error {
			requests <- req
			return nil
		})
		var wg sync.WaitGroup
		write := func(ctx context.Context, partition, leaderEpoch int32, start int64, want error) {
			wg.Go(func() {
				change := sharestate.State{LeaderEpoch: leaderEpoch, StartOffset: start, DeliveryCompleteCount: int32(start), Batches: []sharestate.Batch{{First: 9, Last: 9}}}
				if err := s.Write(ctx, sharestate.Key{Group: "g", TopicID: topicID(1), Partition: partition}, change); err != want {
					t.Errorf("got %v, want %v", err, want)
				}
			})
			synctest.Wait()
		}
		for range requestsAtOnce {
			write(t.Context(), 0, 0, 0, nil)
		}
		ctx, cancel := context.WithCancel(t.Context())
		write(t.Context(), 0, 0, 5, nil)
		write(t.Context(), 1, 0, 1, nil)
		write(t.Context(), 0, 1, 7, nil)
		write(ctx, 0, 0, 8, context.Canceled)
		write(t.Context(), 0, 0, 4, nil)
		cancel()
		var got [][4]int // partition, start offset, count and batches
		for range requestsAtOnce + 2 {
			synctest.Wait()
			for _, p := range (<-requests).Topics[0].Partitions {
				got = append(got, [4]int{int(p.Partition), int(p.StartOffset), int(p.DeliveryCompleteCount), len(p.StateBatches)})
			}
		}
		wg.Wait()
		synctest.Wait()
		if want := [][4]int{{0, 5, 5, 2}, {1, 1, 1, 1}, {0, 7, 7, 1}}; !slices.Equal(got[requestsAtOnce:], want) || len(s.batches.mu.lanes) > 0 {
			t.Errorf("got %v and %d lanes, want %v after the first requests and no lane", got, len(s.batches.mu.lanes), want)
		}
	})
}

func TestShareStatesRetry(t *testing.T) {
	check := func(partition int32, want error, errs ...error) { // the last of errs repeats
		bubble.Test(t, func(t *testing.T) {
			s := shareStatesOf(t, func(*kmsg.WriteShareGroupStateRequest) error {
				err := errs[0]
				errs = errs[min(1, len(errs)-1):]
				return err
			})
			if err := s.Write(t.Context(), sharestate.Key{Group: "g", TopicID: topicID(1), Partition: partition}, sharestate.State{}); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
	check(0, nil, net.ErrClosed, kerr.NotCoordinator, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.UnknownTopicOrPartition, nil)
	check(2, sharestate.ErrUnknownTopicOrPartition, kerr.UnknownTopicOrPartition, nil)
	check(0, sharestate.ErrFencedStateEpoch, kerr.FencedStateEpoch, nil)
	check(0, kerr.ClusterAuthorizationFailed, kerr.ClusterAuthorizationFailed, nil)
	check(0, sharestate.ErrCoordinatorNotAvailable, net.ErrClosed)
}
