package rpc

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

const (
	readerFetchVersion   = 13
	readerPartitionBytes = 1 << 20
	readerFetchBytes     = 8 << 20
)

// A TopicReader reads a topic that all brokers follow. It calls this broker's replicas directly, and acts as a
// consumer towards other brokers. Unlike a consumer, it gets missing oldest segments as corrupt offsets.
type TopicReader struct {
	Name    string
	NodeID  int32
	Local   *replica.Manager
	Remote  BrokerClient
	Timeout time.Duration // the longest that a leader may wait; must be shorter than the timeout of Remote
	Memory  int64         // lowers the size of a fetch, unless it is 0
}

func (l *TopicReader) fetchBytes() int {
	return int(min(cmp.Or(l.Memory, readerFetchBytes), readerFetchBytes))
}

// Starts implements catalog.Log.
func (l *TopicReader) Starts(ctx context.Context, leader int32, queries []catalog.Query) {
	l.listOffsets(ctx, leader, queries, earliest)
}

// Ends implements catalog.Log.
func (l *TopicReader) Ends(ctx context.Context, leader int32, queries []catalog.Query) {
	l.listOffsets(ctx, leader, queries, latest)
}

func (l *TopicReader) listOffsets(ctx context.Context, leader int32, queries []catalog.Query, timestamp int64) {
	if leader == l.NodeID {
		for i := range queries {
			queries[i].Offset, queries[i].Err = l.localOffset(&queries[i], timestamp)
		}
		return
	}
	t := kmsg.ListOffsetsRequestTopic{Topic: l.Name}
	for _, q := range queries {
		t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: q.Partition, CurrentLeaderEpoch: q.LeaderEpoch, Timestamp: timestamp})
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID, req.Topics = -1, []kmsg.ListOffsetsRequestTopic{t}
	req.UnknownTags.Set(extension.KeepsCopyTag, nil)
	if timestamp == earliest {
		req.ReplicaID = l.NodeID
	}
	resp, err := l.Remote.Request(ctx, leader, req, endOffsetsListVersion)
	pending := failQueries(queries, leader, err)
	if err != nil {
		return
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if q := pending[p.Partition]; q != nil && (p.ErrorCode != 0 || p.Offset >= 0) {
				q.Offset, q.Err = p.Offset, kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
}

func (l *TopicReader) localOffset(q *catalog.Query, timestamp int64) (int64, error) {
	p, err := l.Local.Partition(topic.Partition{Topic: l.Name, Partition: q.Partition})
	if err != nil {
		return -1, err
	}
	_, end, err := p.Range(q.LeaderEpoch)
	if err != nil || timestamp != earliest {
		return end, err
	}
	start, err := p.Lookup(replica.Lookup{Timestamp: earliest, Isolation: commitlog.ReadLogEnd, LeaderEpoch: q.LeaderEpoch})
	return start.Offset, err
}

// failQueries stores the error of a request in all queries, and returns them by partition. Without an error it stores
// one that remains in the queries that the response omits.
func failQueries(queries []catalog.Query, leader int32, err error) map[int32]*catalog.Query {
	if err == nil {
		err = errUnexpectedResponse
	}
	err = fmt.Errorf("broker %d: %w", leader, err)
	byPartition := make(map[int32]*catalog.Query, len(queries))
	for i := range queries {
		queries[i].Err, byPartition[queries[i].Partition] = err, &queries[i]
	}
	return byPartition
}

// Fetch implements catalog.Log.
func (l *TopicReader) Fetch(ctx context.Context, topicID uuid.UUID, leader int32, queries []catalog.Query, wait time.Duration) {
	wait = min(wait, l.Timeout)
	if leader == l.NodeID {
		l.fetchLocal(ctx, topicID, queries, wait)
		return
	}
	t := kmsg.FetchRequestTopic{Topic: l.Name, TopicID: topicID}
	for _, q := range queries {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = q.Partition, q.LeaderEpoch, q.Offset, readerPartitionBytes
		t.Partitions = append(t.Partitions, p)
	}
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionEpoch, req.Topics = -1, -1, []kmsg.FetchRequestTopic{t}
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(wait.Milliseconds()), 1, int32(l.fetchBytes())
	req.UnknownTags.Set(extension.KeepsCopyTag, nil)
	resp, err := l.Remote.Request(ctx, leader, req, readerFetchVersion)
	if err == nil {
		err = kerr.ErrorForCode(resp.(*kmsg.FetchResponse).ErrorCode)
	}
	pending := failQueries(queries, leader, err)
	if err != nil {
		return
	}
	fetched := resp.(*kmsg.FetchResponse)
	if fetched.ThrottleMillis > 0 && len(fetched.Topics) == 0 { // the response of a consumer that is over its quota
		for i := range queries {
			queries[i].Err = nil
		}
	}
	for _, t := range fetched.Topics {
		for _, p := range t.Partitions {
			if q := pending[p.Partition]; q != nil {
				q.Batches, q.Err = p.RecordBatches, kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
}

func (l *TopicReader) fetchLocal(ctx context.Context, topicID uuid.UUID, queries []catalog.Query, wait time.Duration) {
	parts := make([]*replica.FetchPartition, len(queries))
	for i, q := range queries {
		parts[i] = &replica.FetchPartition{
			TopicID: topicID, Index: q.Partition, Offset: q.Offset, LeaderEpoch: q.LeaderEpoch, LastFetchedEpoch: -1, MaxBytes: readerPartitionBytes,
		}
	}
	req := &replica.FetchRequest{MaxWait: wait, MinBytes: 1, MaxBytes: l.fetchBytes(), Isolation: commitlog.ReadUncommitted, Copies: true}
	if err := l.Local.Fetch(ctx, req, parts); err != nil {
		failQueries(queries, l.NodeID, err)
		return
	}
	defer replica.Release(parts)
	for i, p := range parts {
		q := &queries[i]
		if q.Err = p.Result.Err; q.Err == nil && p.Result.Read.Slice.Size() > 0 {
			q.Batches = make([]byte, p.Result.Read.Slice.Size())
			_, q.Err = p.Result.Read.Slice.ReadAt(q.Batches, 0)
		}
	}
}
