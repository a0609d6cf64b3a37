package rpc

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/marker"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// clusterImage has brokers 1 to 3, of which those in fenced are fenced, and a topic "t" whose partition i is led by leaders[i].
func clusterImage(t *testing.T, fenced []int32, leaders ...int32) *metadata.Image {
	t.Helper()
	records := []metadata.Record{&metadata.TopicRecord{Name: "t", TopicID: topicID(1)}}
	for id := int32(1); id <= 3; id++ {
		b := metadata.NewRegisterBrokerRecord()
		b.BrokerID, b.Fenced = id, slices.Contains(fenced, id)
		records = append(records, b)
	}
	for i, leader := range leaders {
		p := metadata.NewPartitionRecord()
		p.TopicID, p.PartitionID, p.Leader, p.Replicas, p.ISR = topicID(1), int32(i), leader, []int32{1, 2, 3}, []int32{1, 2, 3}
		records = append(records, p)
	}
	img, _, err := metadata.NewImage("cluster").Apply(records, int64(len(records)), 1)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

// errOmitted makes scriptedLeaders leave a partition out of its response.
var errOmitted = errors.New("omitted from the response")

// scriptedLeaders plays the local marker writer (broker 1) and the other brokers. Each attempt for a partition gets the next
// of that partition's errors, and succeeds when there are none left.
type scriptedLeaders struct {
	mu       sync.Mutex
	errs     map[int32][]error
	attempts map[int32][]int32 // for each partition, the brokers that were tried
}

func (s *scriptedLeaders) attempt(broker, partition int32) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attempts[partition] = append(s.attempts[partition], broker)
	if errs := s.errs[partition]; len(errs) > 0 {
		err, s.errs[partition] = errs[0], errs[1:]
	}
	return err
}

func (s *scriptedLeaders) Write(_ context.Context, entries []marker.Entry) (errs []error) {
	for _, e := range entries {
		errs = append(errs, s.attempt(1, e.Partition.Partition))
	}
	return errs
}

func (s *scriptedLeaders) Request(_ context.Context, broker int32, req kmsg.Request, _ int16) (kmsg.Response, error) {
	result := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: "t"}
	for _, p := range req.(*kmsg.WriteTxnMarkersRequest).Markers[0].Topics[0].Partitions {
		switch err := s.attempt(broker, p); err {
		case net.ErrClosed:
			return nil, err
		case errOmitted:
		default:
			result.Partitions = append(result.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p, ErrorCode: errcode.Of(err)})
		}
	}
	return &kmsg.WriteTxnMarkersResponse{Markers: []kmsg.WriteTxnMarkersResponseMarker{{Topics: []kmsg.WriteTxnMarkersResponseMarkerTopic{result}}}}, nil
}

// Send retries only the partitions that failed, at their current leaders, and skips those that can never take the marker.
func TestMarkerSenderRetries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leaders := &scriptedLeaders{attempts: map[int32][]int32{}, errs: map[int32][]error{
			1: {replica.ErrNotLeaderOrFollower},
			2: {commitlog.ErrInvalidProducerEpoch},
			3: {errOmitted, kerr.NotEnoughReplicas},
			4: {kerr.UnsupportedForMessageFormat},
			5: {net.ErrClosed},
		}}
		images := []*metadata.Image{clusterImage(t, nil, 1, 1, 1, 2, 2, 3), clusterImage(t, nil, 1, 2, 1, 2, 2, 1)}
		sender := NewMarkerSender(MarkerOptions{NodeID: 1, Local: leaders, Remote: leaders, Logger: slog.New(slog.DiscardHandler), Metadata: func() *metadata.Image {
			img := images[0]
			images[0] = images[1]
			return img
		}})
		defer sender.Close()
		var partitions []topic.Partition
		for i := range int32(7) { // the last one does not exist
			partitions = append(partitions, topic.Partition{Topic: "t", Partition: i})
		}
		sender.Send(t.Context(), coordinator.Marker{}, partitions)
		want := map[int32][]int32{0: {1}, 1: {1, 2}, 2: {1}, 3: {2, 2, 2}, 4: {2}, 5: {3, 1}}
		if !reflect.DeepEqual(leaders.attempts, want) {
			t.Errorf("got attempts %v, want %v", leaders.attempts, want)
		}

		// Send gives up when its context is done.
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		leaders.errs[0] = []error{kerr.RequestTimedOut}
		sender.Send(ctx, coordinator.Marker{}, partitions[:1])
		if len(leaders.attempts[0]) != 2 {
			t.Errorf("got attempts %v after cancellation, want one more", leaders.attempts[0])
		}
	})
}

// A partition without a leader still exists, so its marker is delivered once it has one.
func TestKAFKA20734(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leaders := &scriptedLeaders{attempts: map[int32][]int32{}, errs: map[int32][]error{0: {net.ErrClosed}}}
		leaderless, led, start := clusterImage(t, nil, metadata.NoLeader), clusterImage(t, nil, 2), time.Now()
		image := func() *metadata.Image {
			if time.Since(start) == 0 {
				return leaderless
			}
			return led
		}
		sender := NewMarkerSender(MarkerOptions{
			NodeID: 1, Local: leaders, Remote: leaders, Logger: slog.New(slog.DiscardHandler), Metadata: image,
		})
		defer sender.Close()
		sender.Send(t.Context(), coordinator.Marker{}, []topic.Partition{{Topic: "t"}})
		if got := leaders.attempts[0]; len(got) == 0 || got[len(got)-1] != 2 {
			t.Errorf("got attempts with the brokers %v, want the last one with 2", got)
		}
	})
}
