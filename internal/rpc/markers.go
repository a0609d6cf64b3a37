package rpc

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/marker"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Retries of markers back off exponentially between these limits. A change to a partition ends the backoff.
const (
	markerBackoffMin = 5 * time.Millisecond
	markerBackoffMax = 500 * time.Millisecond
)

// markerAttemptsPerWarning is the number of failed attempts after which Send logs a warning.
const markerAttemptsPerWarning = 60

// outcomeAttemptsPerWarning is the same for RecordOutcome, whose attempts take longer.
const outcomeAttemptsPerWarning = 10

// A MarkerWriter appends markers to partitions that this broker leads. marker.Writer implements it.
type MarkerWriter interface {
	Write(ctx context.Context, entries []marker.Entry) []error
}

// A BrokerClient sends a request to another broker once. Peers implements it.
type BrokerClient interface {
	Request(ctx context.Context, broker int32, req kmsg.Request, max int16) (kmsg.Response, error)
}

// MarkerOptions configure a MarkerSender.
type MarkerOptions struct {
	NodeID   int32
	Local    MarkerWriter
	Remote   BrokerClient
	Metadata func() *metadata.Image
	Changed  func() <-chan struct{} // if set, returns a channel that is closed when Metadata has changed
	Logger   *slog.Logger

	// RecordOutcome, if set, is called before each attempt, for the partitions of deleted topics. An error postpones the attempt.
	RecordOutcome func(ctx context.Context, img *metadata.Image, producerID int64, committed bool, partitions []topic.Partition) error
}

// A MarkerSender delivers the commit and abort markers of this broker's transaction coordinator to partition leaders. Send
// may be called concurrently, and such calls share requests. (Kafka class TransactionMarkerChannelManager.)
type MarkerSender struct {
	MarkerOptions
	batches *batcher[int32, markerCall, markerCodes]
}

// A markerCall is a marker for the partitions of one leader.
type markerCall struct {
	coordinator.Marker
	partitions []topic.Partition
}

// markerCodes has the error code for each partition of a markerCall.
type markerCodes = map[topic.Partition]int16

// NewMarkerSender returns a MarkerSender. It has no goroutine while no call is in progress.
func NewMarkerSender(o MarkerOptions) *MarkerSender {
	s := &MarkerSender{MarkerOptions: o}
	s.batches = newBatcher(s.writeRemote, distinct(func(c markerCall) (int64, int) { return c.ProducerID, len(c.partitions) }))
	return s
}

// Close waits for the sender's goroutines. It must be called after the last Send has returned.
func (s *MarkerSender) Close() { s.batches.close() }

// Send delivers a marker to the leader of each partition. It retries until every partition that still exists has committed
// the marker or has rejected it permanently, or until ctx is done.
func (s *MarkerSender) Send(ctx context.Context, m coordinator.Marker, partitions []topic.Partition) {
	delays := backoff.Exponential(markerBackoffMin, markerBackoffMax)
	for attempts := 1; ; attempts++ {
		img, err := s.recordOutcome(ctx, m, partitions)
		if err != nil {
			return
		}
		if partitions, err = s.sendToLeaders(ctx, img, m, partitions); len(partitions) == 0 {
			return
		}
		if attempts%markerAttemptsPerWarning == 0 {
			s.Logger.Warn("transaction markers have not been written yet; retrying", "producer", m.ProducerID, "partitions", len(partitions), "first", partitions[0], "err", err)
		}
		if s.awaitChange(ctx, img, partitions, delays.Next()) {
			delays.Reset()
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// recordOutcome calls RecordOutcome until it succeeds, and returns the image of that call. It fails only if ctx is done.
func (s *MarkerSender) recordOutcome(ctx context.Context, m coordinator.Marker, partitions []topic.Partition) (*metadata.Image, error) {
	delays := backoff.Exponential(markerBackoffMin, markerBackoffMax)
	for attempts := 1; ; attempts++ {
		img := s.Metadata()
		if s.RecordOutcome == nil {
			return img, nil
		}
		err := s.RecordOutcome(ctx, img, m.ProducerID, m.Commit, partitions)
		if err == nil {
			return img, nil
		}
		if attempts%outcomeAttemptsPerWarning == 0 {
			s.Logger.Warn("transaction markers wait for the active controller; retrying", "producer", m.ProducerID, "err", err)
		}
		if err := delays.Wait(ctx); err != nil {
			return nil, err
		}
	}
}

// awaitChange waits up to limit for the metadata of one of the partitions to differ from img, and reports whether it does.
func (s *MarkerSender) awaitChange(ctx context.Context, img *metadata.Image, partitions []topic.Partition, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for {
		var changed <-chan struct{}
		if s.Changed != nil {
			changed = s.Changed()
		}
		now := s.Metadata()
		if slices.ContainsFunc(partitions, func(p topic.Partition) bool {
			before, after := img.Partition(p), now.Partition(p)
			return after == nil || after.PartitionEpoch != before.PartitionEpoch
		}) {
			return true
		}
		select {
		case <-changed:
		case <-timer.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// sendToLeaders makes one attempt with all leaders concurrently. It returns the partitions to retry, and the first error.
func (s *MarkerSender) sendToLeaders(ctx context.Context, img *metadata.Image, m coordinator.Marker, partitions []topic.Partition) (retry []topic.Partition, firstErr error) {
	byLeader := map[int32][]topic.Partition{}
	for _, p := range partitions {
		if state := img.Partition(p); state != nil {
			byLeader[state.Leader] = append(byLeader[state.Leader], p)
		}
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for leader, led := range byLeader {
		if len(byLeader) == 1 { // needs no goroutine
			return s.sendToLeader(ctx, leader, m, led)
		}
		wg.Go(func() {
			failed, err := s.sendToLeader(ctx, leader, m, led)
			mu.Lock()
			defer mu.Unlock()
			retry, firstErr = append(retry, failed...), cmp.Or(firstErr, err)
		})
	}
	wg.Wait()
	return retry, firstErr
}

// sendToLeader makes one attempt with one leader. It returns the partitions to retry, and the first error. A partition that
// is missing from the response is retried.
func (s *MarkerSender) sendToLeader(ctx context.Context, leader int32, m coordinator.Marker, partitions []topic.Partition) (retry []topic.Partition, firstErr error) {
	var codes markerCodes
	if leader == s.NodeID {
		codes = s.writeLocal(ctx, m, partitions)
	} else {
		codes, firstErr = s.batches.do(ctx, leader, markerCall{m, partitions})
	}
	for _, p := range partitions {
		code, ok := codes[p]
		switch err := kerr.ErrorForCode(code); {
		case err == kerr.InvalidProducerEpoch || err == kerr.UnsupportedForMessageFormat:
			s.Logger.Warn("partition permanently rejected a transaction marker; skipping it", "partition", p, "producer", m.ProducerID, "epoch", m.ProducerEpoch, "err", err)
		case err != nil || !ok:
			retry, firstErr = append(retry, p), cmp.Or(firstErr, err)
		}
	}
	return retry, firstErr
}

// writeLocal writes the marker to partitions that this broker leads, and returns the error code of each one.
func (s *MarkerSender) writeLocal(ctx context.Context, m coordinator.Marker, partitions []topic.Partition) markerCodes {
	entries := make([]marker.Entry, len(partitions))
	for i, p := range partitions {
		entries[i] = marker.Entry{Partition: p, Marker: m}
	}
	codes := make(markerCodes, len(partitions))
	for i, err := range s.Local.Write(ctx, entries) {
		codes[partitions[i]] = errcode.Of(err)
	}
	return codes
}

// writeRemote sends one WriteTxnMarkers request for calls with distinct producers. Kafka's response has them in any order.
func (s *MarkerSender) writeRemote(ctx context.Context, leader int32, calls []markerCall) ([]markerCodes, error) {
	req := &kmsg.WriteTxnMarkersRequest{}
	for _, c := range calls {
		req.Markers = append(req.Markers, c.requestMarker())
	}
	resp, err := s.Remote.Request(ctx, leader, req, 2)
	if err != nil {
		return nil, err
	}
	byProducer := make(map[int64]markerCodes, len(calls))
	for _, result := range resp.(*kmsg.WriteTxnMarkersResponse).Markers {
		codes := markerCodes{}
		for _, t := range result.Topics {
			for _, p := range t.Partitions {
				codes[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = p.ErrorCode
			}
		}
		byProducer[result.ProducerID] = codes
	}
	results := make([]markerCodes, len(calls))
	for i, c := range calls {
		results[i] = byProducer[c.ProducerID]
	}
	return results, nil
}

func (c markerCall) requestMarker() kmsg.WriteTxnMarkersRequestMarker {
	m := kmsg.WriteTxnMarkersRequestMarker{
		ProducerID: c.ProducerID, ProducerEpoch: c.ProducerEpoch, Committed: c.Commit, CoordinatorEpoch: c.CoordinatorEpoch, TransactionVersion: int8(c.TransactionVersion),
	}
	for name, numbers := range txn.ByTopic(c.partitions) {
		m.Topics = append(m.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: name, Partitions: numbers})
	}
	return m
}
