package api

import (
	"context"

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
		return resp, s.commandRepair(ctx, req, string(command), resp)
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
