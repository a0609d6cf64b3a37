package rpc

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An AppendFunc is Partition.Append, with any checks that a Produce request adds to it.
type AppendFunc func(context.Context, *replica.Partition, []byte, replica.AppendOptions) (commitlog.AppendInfo, error)

// appendUnchecked is the AppendFunc for internal topics.
func appendUnchecked(_ context.Context, p *replica.Partition, batch []byte, o replica.AppendOptions) (commitlog.AppendInfo, error) {
	return p.Append(batch, o)
}

// produceLocal appends a batch with acks=all to a partition that this broker leads, and returns its base offset.
func produceLocal(ctx context.Context, m *replica.Manager, appendTo AppendFunc, p topic.Partition, topicID uuid.UUID, batch []byte, timeout time.Duration) (int64, error) {
	partition, err := m.Partition(p)
	if err != nil {
		return -1, err
	}
	if t := m.Image().Topic(p.Topic); t == nil || t.ID != topicID {
		return -1, replica.ErrUnknownTopicID
	}
	tenure := partition.Tenure()
	info, err := appendTo(ctx, partition, batch, replica.AppendOptions{Origin: record.Client, AllInSync: true, LeaderEpoch: replica.NoEpoch})
	if err != nil {
		return -1, err
	}
	return info.FirstOffset, partition.AwaitCommitted(ctx, tenure, info.LastOffset+1, time.Now().Add(timeout))
}

// produceRemote sends a batch with acks=all to another broker, and returns its base offset.
func produceRemote(ctx context.Context, c BrokerClient, leader int32, p topic.Partition, topicID uuid.UUID, batch []byte, timeout time.Duration) (int64, error) {
	const version = 13
	resp, err := c.Request(ctx, leader, &kmsg.ProduceRequest{
		Acks: -1, TimeoutMillis: int32(timeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{
			Topic: p.Topic, TopicID: topicID,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.Partition, Records: batch}},
		}},
	}, version)
	if err != nil {
		return -1, unreachable{fmt.Errorf("broker %d: %w", leader, err)}
	}
	topics := resp.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return -1, errUnexpectedResponse
	}
	result := &topics[0].Partitions[0]
	if err = kerr.ErrorForCode(result.ErrorCode); err != nil && result.ErrorMessage != nil {
		return -1, fmt.Errorf("%w: %.500s", err, *result.ErrorMessage)
	}
	return result.BaseOffset, err
}
