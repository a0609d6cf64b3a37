package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/errcode"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// A recordDeletion is the part of a DeleteRecords request that concerns one partition.
type recordDeletion struct {
	id        topic.Partition
	offset    int64
	partition *replica.Partition
	err       error
	result    *kmsg.DeleteRecordsResponseTopicPartition
}

// deleteRecords advances the log start offsets of all partitions first and then waits for the followers. A request
// therefore takes one round of follower fetches, regardless of its number of partitions.
func (s *Server) deleteRecords(ctx context.Context, r *Request, req *kmsg.DeleteRecordsRequest) (*kmsg.DeleteRecordsResponse, error) {
	deadline := time.Now().Add(time.Duration(req.TimeoutMillis) * time.Millisecond)
	var once merged[int64]
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			once.add(t.Topic, p.Partition, p.Offset)
		}
	}
	resp := kmsg.NewPtrDeleteRecordsResponse()
	var deletions []recordDeletion
	for _, t := range once.topics {
		results := make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.partitions))
		for i, p := range t.partitions {
			deletions = append(deletions, recordDeletion{id: topic.Partition{Topic: t.name, Partition: p.index}, offset: p.value, result: &results[i]})
		}
		resp.Topics = append(resp.Topics, kmsg.DeleteRecordsResponseTopic{Topic: t.name, Partitions: results})
	}
	s.pool.Each(len(deletions), func(i int) { s.beginDeletion(r, &deletions[i]) }) // each may wait for a sync
	s.syncDeletions(deletions)
	for _, d := range deletions {
		low := int64(-1)
		if d.err == nil {
			low, d.err = d.partition.AwaitDeleted(ctx, d.offset, deadline)
		}
		d.result.Partition, d.result.LowWatermark, d.result.ErrorCode = d.id.Partition, low, errcode.Of(d.err)
	}
	return resp, nil
}

// syncDeletions makes the new log start offsets durable, so that a power failure does not bring deleted records back.
func (s *Server) syncDeletions(deletions []recordDeletion) {
	var begun []topic.Partition
	for _, d := range deletions {
		if d.err == nil {
			begun = append(begun, d.id)
		}
	}
	failed := s.Logs.SyncLogStarts(begun)
	for i, d := range deletions {
		if err := failed[d.id]; err != nil {
			deletions[i].err = err
		}
	}
}

func (s *Server) beginDeletion(r *Request, d *recordDeletion) {
	if topic.IsInternal(d.id.Topic) || s.Config().Protects(d.id.Topic) && r.ClientID != adminClientID {
		d.err = errInternalTopic
		return
	}
	if d.partition, d.err = s.Replicas.Partition(d.id); d.err == nil {
		d.offset, d.err = d.partition.BeginDeleteRecords(d.offset)
	}
}
