package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// listPartitionReassignments lists, of the partitions asked for or of all, those that are
// on their way to other brokers.
func (s *Server) listPartitionReassignments(_ context.Context, _ *Request, req *kmsg.ListPartitionReassignmentsRequest) (*kmsg.ListPartitionReassignmentsResponse, error) {
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	if !s.isActiveController() { // its metadata may be stale, and tools take a move that is not listed for finished
		resp.ErrorCode = kerr.NotController.Code
		return resp, nil
	}
	img := s.Metadata()
	asked := req.Topics
	if asked == nil {
		asked = everyPartition(img)
	}
	for _, a := range asked {
		answer := kmsg.NewListPartitionReassignmentsResponseTopic()
		answer.Topic = a.Topic
		for _, number := range a.Partitions {
			p := img.Partition(topic.Partition{Topic: a.Topic, Partition: number})
			if p == nil || !isReassigning(p) {
				continue
			}
			partition := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
			partition.Partition, partition.Replicas = number, p.Replicas
			partition.AddingReplicas, partition.RemovingReplicas = p.AddingReplicas, p.RemovingReplicas
			answer.Partitions = append(answer.Partitions, partition)
		}
		if len(answer.Partitions) > 0 {
			resp.Topics = append(resp.Topics, answer)
		}
	}
	return resp, nil
}

// everyPartition asks for all partitions of all topics.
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

// isReassigning reports whether a partition is on its way to other brokers.
func isReassigning(p *metadata.Partition) bool {
	return len(p.AddingReplicas) > 0 || len(p.RemovingReplicas) > 0
}
