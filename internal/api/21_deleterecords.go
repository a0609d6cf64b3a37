package api

import (
	"bytes"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A recordDeletion is the part of a DeleteRecords request that concerns one partition.
type recordDeletion struct {
	id        topic.Partition
	topicID   []byte // from extension.TopicIDTag; nil for any topic with the name
	offset    int64
	start     int64 // the log start offset before the deletion
	partition *replica.Partition
	err       error
	result    *kmsg.DeleteRecordsResponseTopicPartition
}

// deleteRecords advances the log start offsets of all partitions first and then waits for the followers. A request
// therefore takes one round of follower fetches, regardless of its number of partitions.
func (s *Server) deleteRecords(ctx context.Context, r *Request, req *kmsg.DeleteRecordsRequest) (*kmsg.DeleteRecordsResponse, error) {
	deadline := time.Now().Add(time.Duration(req.TimeoutMillis) * time.Millisecond)
	var once merged[*kmsg.DeleteRecordsRequestTopicPartition]
	for _, t := range req.Topics {
		for i, p := range t.Partitions {
			once.add(t.Topic, p.Partition, &t.Partitions[i])
		}
	}
	resp := kmsg.NewPtrDeleteRecordsResponse()
	var deletions []recordDeletion
	for _, t := range once.topics {
		results := make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.partitions))
		for i, p := range t.partitions {
			d := recordDeletion{id: topic.Partition{Topic: t.name, Partition: p.index}, offset: p.value.Offset, result: &results[i]}
			d.topicID, _ = extension.Find(&p.value.UnknownTags, extension.TopicIDTag)
			deletions = append(deletions, d)
		}
		resp.Topics = append(resp.Topics, kmsg.DeleteRecordsResponseTopic{Topic: t.name, Partitions: results})
	}
	s.pool.Each(len(deletions), func(i int) { s.beginDeletion(r, &deletions[i]) }) // each may wait for a sync
	changes := describeDeletions(deletions)
	s.syncDeletions(deletions)
	s.audit(ctx, r, changes...)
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
	d.partition, d.err = s.Replicas.Partition(d.id)
	if d.err != nil {
		return
	}
	if id := d.partition.TopicID(); d.topicID != nil && !bytes.Equal(d.topicID, id[:]) {
		d.err = kerr.UnknownTopicID
		return
	}
	d.start, _, _ = d.partition.Range(replica.NoEpoch) // the deletion reports the error
	d.offset, d.err = d.partition.BeginDeleteRecords(d.offset)
}

// describeDeletions returns one change for each topic whose log start offsets have advanced.
func describeDeletions(deletions []recordDeletion) (changes []audit.Change) {
	var starts audit.PartitionValues
	for i, d := range deletions {
		if d.err == nil && d.offset > d.start {
			starts.Add(d.id.Partition, d.start, d.offset)
		}
		if i+1 == len(deletions) || deletions[i+1].id.Topic != d.id.Topic {
			changes = starts.Flush(changes, audit.Change{Action: audit.RecordsDeleted, Topic: d.id.Topic, Item: "log start offsets"})
		}
	}
	return changes
}
