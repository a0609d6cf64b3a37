package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/marker"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// writeTxnMarkers ends transactions in partitions that this broker leads. The caller is a transaction coordinator, or an
// administrator who aborts a hanging transaction. A leader sends an inquiry instead of markers.
func (s *Server) writeTxnMarkers(ctx context.Context, r *Request, req *kmsg.WriteTxnMarkersRequest) (*kmsg.WriteTxnMarkersResponse, error) {
	if value, found := extension.Find(&req.UnknownTags, extension.InquiryTag); found {
		return s.inquire(ctx, value)
	}
	var entries []marker.Entry
	for _, m := range req.Markers {
		entry := marker.Entry{Marker: coordinator.Marker{
			ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, Commit: m.Committed,
			CoordinatorEpoch: m.CoordinatorEpoch, TransactionVersion: int16(m.TransactionVersion),
		}}
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				entry.Partition = topic.Partition{Topic: t.Topic, Partition: p}
				entries = append(entries, entry)
			}
		}
	}
	errs := s.Markers.Write(ctx, entries)
	if r.Conn != nil && !r.Conn.IsNode() {
		s.audit(ctx, r, describeMarkers(ctx, entries, errs)...)
	}
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for _, m := range req.Markers {
		result := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			partitions := make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(t.Partitions))
			for i, p := range t.Partitions {
				partitions[i].Partition, partitions[i].ErrorCode = p, markerCode(errs[i])
			}
			errs = errs[len(partitions):]
			result.Topics = append(result.Topics, kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic, Partitions: partitions})
		}
		resp.Markers = append(resp.Markers, result)
	}
	return resp, nil
}

// describeMarkers returns the changes of an administrator's markers.
func describeMarkers(ctx context.Context, entries []marker.Entry, errs []error) (changes []audit.Change) {
	for i, e := range entries {
		item := fmt.Sprintf("partition %d, producer %d", e.Partition.Partition, e.Marker.ProducerID)
		c := audit.Change{Action: "transaction aborted", Topic: e.Partition.Topic, Item: item}
		if e.Marker.Commit {
			c.Action = "transaction committed"
		}
		changes = appendOutcome(ctx, changes, c, errs[i])
	}
	return changes
}

// inquire serves a txn.Inquiry.
func (s *Server) inquire(ctx context.Context, value []byte) (*kmsg.WriteTxnMarkersResponse, error) {
	var q txn.Inquiry
	if err := json.Unmarshal(value, &q); err != nil {
		return nil, fmt.Errorf("invalid inquiry about open transactions: %w", err)
	}
	value, err := json.Marshal(s.Transactions.Inquire(ctx, &q))
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	resp.UnknownTags.Set(extension.InquiryTag, value)
	return resp, err
}

// markerCode returns the error code for a marker, restricted to the codes that Kafka's transaction coordinators can
// handle.
func markerCode(err error) int16 {
	if errors.Is(err, coordinator.ErrBatchTooLarge) { // of a group's change, with which the marker was rolled back
		return kerr.NotLeaderForPartition.Code
	}
	switch c := errcode.Of(err); kerr.TypedErrorForCode(c) {
	case kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch:
		return kerr.NotLeaderForPartition.Code
	default:
		return c
	}
}
