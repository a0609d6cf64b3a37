package api

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// alterPartitionReassignments starts or cancels partition reassignments (KIP-455).
func (s *Server) alterPartitionReassignments(ctx context.Context, r *Request, req *kmsg.AlterPartitionAssignmentsRequest) (*kmsg.AlterPartitionAssignmentsResponse, error) {
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	var requested []controller.Reassignment
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			requested = append(requested, controller.Reassignment{Partition: topic.Partition{Topic: t.Topic, Partition: p.Partition}, Replicas: p.Replicas})
		}
	}
	ctx, cancel := withTimeout(ctx, req.TimeoutMillis)
	defer cancel()
	if command, found := extension.Find(&req.UnknownTags, extension.SelfRepairTag); found && s.Repair != nil {
		return resp, s.commandRepair(ctx, r, req, string(command), resp)
	}
	if body, found := extension.Find(&req.UnknownTags, extension.DrainTag); found {
		s.changeDrains(ctx, req, body, resp)
		return resp, nil
	}
	results, err := s.Controller.AlterReassignments(ctx, requested, r.Version < 1 || req.AllowReplicationFactorChange)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = errcode.Of(err), errcode.Message(err)
		return resp, nil
	}
	for _, t := range req.Topics {
		result := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		result.Topic = t.Topic
		for _, p := range t.Partitions {
			partition := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			partition.Partition, partition.ErrorCode, partition.ErrorMessage = p.Partition, errcode.Of(results[0]), errcode.Message(results[0])
			result.Partitions = append(result.Partitions, partition)
			results = results[1:]
		}
		resp.Topics = append(resp.Topics, result)
	}
	return resp, nil
}

// changeDrains serves extension.DrainTag.
func (s *Server) changeDrains(ctx context.Context, req *kmsg.AlterPartitionAssignmentsRequest, body []byte, resp *kmsg.AlterPartitionAssignmentsResponse) {
	var change extension.DrainChange
	var err error = errcode.New(kerr.InvalidRequest, "a request that changes the drained brokers must be valid JSON, and name no partition")
	if len(req.Topics) == 0 && json.Unmarshal(body, &change) == nil {
		err = s.Controller.ChangeDrains(ctx, change)
	}
	resp.ErrorCode, resp.ErrorMessage = errcode.Of(err), errcode.Message(err)
	resp.UnknownTags.Set(extension.DrainTag, nil)
}
