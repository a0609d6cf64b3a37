package api

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// listPartitionReassignments lists the ongoing reassignments of the requested partitions, or of all partitions.
func (s *Server) listPartitionReassignments(ctx context.Context, r *Request, req *kmsg.ListPartitionReassignmentsRequest) (*kmsg.ListPartitionReassignmentsResponse, error) {
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	if !s.isActiveController() { // its metadata may be stale, and tools assume that an unlisted reassignment has completed
		resp.ErrorCode = kerr.NotController.Code
		return resp, nil
	}
	img := s.Metadata()
	if _, found := extension.Find(&req.UnknownTags, extension.SelfRepairTag); found && s.Repair != nil {
		if err := setRepairTag(&resp.UnknownTags, s.Repair.Status(img)); err != nil {
			return nil, err
		}
	}
	if _, found := extension.Find(&req.UnknownTags, extension.DrainTag); found {
		drained, _ := json.Marshal(controller.DrainedBrokers(img)) // cannot fail for this type
		resp.UnknownTags.Set(extension.DrainTag, drained)
	}
	requested := req.Topics
	if requested == nil {
		requested = everyPartition(img)
	}
	for _, a := range requested {
		result := kmsg.NewListPartitionReassignmentsResponseTopic()
		result.Topic = a.Topic
		for _, number := range a.Partitions {
			p := img.Partition(topic.Partition{Topic: a.Topic, Partition: number})
			if p == nil || !p.Reassigning() {
				continue
			}
			partition := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
			partition.Partition, partition.Replicas = number, p.Replicas
			partition.AddingReplicas, partition.RemovingReplicas = p.AddingReplicas, p.RemovingReplicas
			result.Partitions = append(result.Partitions, partition)
		}
		if len(result.Partitions) > 0 {
			resp.Topics = append(resp.Topics, result)
		}
	}
	return resp, s.addElectionStatus(ctx, r, req, resp)
}

// everyPartition returns a request list that names all partitions of all topics.
func everyPartition(img *metadata.Image) []kmsg.ListPartitionReassignmentsRequestTopic {
	var topics []kmsg.ListPartitionReassignmentsRequestTopic
	for _, name := range img.TopicNames() {
		t := kmsg.ListPartitionReassignmentsRequestTopic{Topic: name}
		for i := range img.Topic(name).Partitions {
			t.Partitions = append(t.Partitions, int32(i))
		}
		topics = append(topics, t)
	}
	return topics
}
