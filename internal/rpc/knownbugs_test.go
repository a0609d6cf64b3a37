package rpc

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A forgetfulLeader takes a second for each request, and responds only for its last marker.
type forgetfulLeader struct {
	confirmed sync.Map // by producer ID
}

func (l *forgetfulLeader) Request(_ context.Context, _ int32, req kmsg.Request, _ int16) (kmsg.Response, error) {
	time.Sleep(time.Second)
	markers := req.(*kmsg.WriteTxnMarkersRequest).Markers
	last := markers[len(markers)-1].ProducerID
	l.confirmed.Store(last, true)
	return &kmsg.WriteTxnMarkersResponse{Markers: []kmsg.WriteTxnMarkersResponseMarker{{ProducerID: last, Topics: []kmsg.WriteTxnMarkersResponseMarkerTopic{
		{Topic: "t", Partitions: []kmsg.WriteTxnMarkersResponseMarkerTopicPartition{{}}},
	}}}}, nil
}

// Markers that are missing from a response are sent again, and do not affect the others of the request.
func TestKAFKA21422(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leader, img := &forgetfulLeader{}, clusterImage(t, nil, 2)
		sender := NewMarkerSender(MarkerOptions{NodeID: 1, Remote: leader, Logger: slog.New(slog.DiscardHandler), Metadata: func() *metadata.Image { return img }})
		defer sender.Close()
		var wg sync.WaitGroup
		for id := range int64(20) {
			wg.Go(func() {
				sender.Send(t.Context(), coordinator.Marker{ProducerID: id}, []topic.Partition{{Topic: "t"}})
				if _, ok := leader.confirmed.Load(id); !ok {
					t.Errorf("Send returned, but the marker of producer %d was not confirmed", id)
				}
			})
		}
		wg.Wait()
	})
}
