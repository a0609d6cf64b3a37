package api

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file serves the tagged fields of best-log elections. Each needs the permission of the request that carries it.

// reportLogs passes the log positions in an AssignReplicasToDirs request to the controller.
func (s *Server) reportLogs(ctx context.Context, req *kmsg.AssignReplicasToDirsRequest, encoded []byte) error {
	reports, err := bestlog.DecodeReports(encoded)
	if err != nil {
		return kerr.InvalidRequest
	}
	return s.Controller.ReportLogs(ctx, req.BrokerID, req.BrokerEpoch, reports)
}

// addElectionStatus adds extension.ElectionStatusTag to the response if the request has it. It covers the partitions that
// the request names.
func (s *Server) addElectionStatus(ctx context.Context, r *Request, req *kmsg.ListPartitionReassignmentsRequest, resp *kmsg.ListPartitionReassignmentsResponse) error {
	detail, found := extension.Find(&req.UnknownTags, extension.ElectionStatusTag)
	if !found {
		return nil
	}
	var partitions []topic.Partition
	for _, t := range req.Topics {
		room := bestlog.PartitionsMax + 1 - len(partitions) // one too many is enough for the controller to reject the request
		for _, n := range t.Partitions[:min(room, len(t.Partitions))] {
			partitions = append(partitions, topic.Partition{Topic: t.Topic, Partition: n})
		}
	}
	list, err := s.Controller.PendingElections(ctx, partitions, string(detail) == bestlog.WithReplicas)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = errcode.Of(err), errcode.Message(err)
		return nil
	}
	text, _ := json.Marshal(list) // its types cannot fail
	resp.UnknownTags.Set(extension.ElectionStatusTag, text)
	return r.Reserve(2 * int64(len(text))) // the value, and its copy in the encoded response
}
