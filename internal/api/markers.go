package api

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// The pause before markers are sent again grows from the first to the last.
const (
	markerPauseFirst = 5 * time.Millisecond
	markerPauseLast  = 500 * time.Millisecond
	markerRoundsLong = 60 // after so many the log tells of it
)

// SendMarkers has the leaders of partitions write a marker, and returns when all that exist have committed it, or when ctx ends.
// (Kafka class TransactionMarkerChannelManager.)
func (s *Server) SendMarkers(ctx context.Context, m coordinator.Marker, partitions []topic.Partition) {
	for round, pause := 1, markerPauseFirst; ; round, pause = round+1, min(2*pause, markerPauseLast) {
		left, err := s.markAll(ctx, m, partitions)
		if partitions = left; len(left) == 0 {
			return
		}
		if round%markerRoundsLong == 0 {
			s.Logger.Warn("a transaction cannot be ended yet", "producer", m.ProducerID, "partitions", len(left), "first", left[0], "err", err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// markAll asks all leaders at once. It returns the partitions that are left, and why the first is.
func (s *Server) markAll(ctx context.Context, m coordinator.Marker, partitions []topic.Partition) (left []topic.Partition, reason error) {
	img, byLeader := s.Quorum.Image(), map[int32][]topic.Partition{}
	for _, p := range partitions {
		if leader, exists := leaderIn(img, p); exists {
			byLeader[leader] = append(byLeader[leader], p)
		}
	}
	for leader, led := range byLeader {
		if len(byLeader) == 1 {
			return s.markAt(ctx, leader, m, led)
		}
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for leader, led := range byLeader {
		wg.Go(func() {
			rest, err := s.markAt(ctx, leader, m, led)
			mu.Lock()
			defer mu.Unlock()
			left, reason = append(left, rest...), cmp.Or(reason, err)
		})
	}
	wg.Wait()
	return left, reason
}

// markAt is markAll for one leader.
func (s *Server) markAt(ctx context.Context, leader int32, m coordinator.Marker, partitions []topic.Partition) (left []topic.Partition, reason error) {
	req := markerRequest(m, partitions)
	var resp kmsg.Response
	if leader == s.NodeID {
		resp, reason = s.writeTxnMarkers(ctx, nil, req)
	} else {
		resp, reason = s.Peers.Request(ctx, leader, req, 2)
	}
	if reason != nil {
		return partitions, reason
	}
	done := map[topic.Partition]bool{}
	for _, answer := range resp.(*kmsg.WriteTxnMarkersResponse).Markers {
		for _, t := range answer.Topics {
			for _, a := range t.Partitions {
				p := topic.Partition{Topic: t.Topic, Partition: a.Partition}
				err := s.stillToMark(m, p, a.ErrorCode)
				done[p], reason = err == nil, cmp.Or(reason, err)
			}
		}
	}
	return slices.DeleteFunc(partitions, func(p topic.Partition) bool { return done[p] }), reason
}

// stillToMark says why a partition that has answered with a code is to be asked again.
func (s *Server) stillToMark(m coordinator.Marker, p topic.Partition, code int16) error {
	err := kerr.ErrorForCode(code)
	if err == kerr.InvalidProducerEpoch || err == kerr.UnsupportedForMessageFormat {
		s.Logger.Warn("a partition will never take the marker of a transaction", "partition", p, "producer", m.ProducerID, "epoch", m.ProducerEpoch, "err", err)
		return nil
	}
	return err
}

func markerRequest(m coordinator.Marker, partitions []topic.Partition) *kmsg.WriteTxnMarkersRequest {
	marker := kmsg.WriteTxnMarkersRequestMarker{
		ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, Committed: m.Commit, CoordinatorEpoch: m.CoordinatorEpoch, TransactionVersion: int8(m.TransactionVersion),
	}
	for name, numbers := range txn.ByTopic(partitions) {
		marker.Topics = append(marker.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: name, Partitions: numbers})
	}
	return &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{marker}}
}
