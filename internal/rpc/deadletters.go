package rpc

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/errcode"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/share/deadletter"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A DeadLetterProducer appends batches to dead letter topics, on this broker or on another one. Produce may be called
// concurrently.
type DeadLetterProducer struct {
	NodeID  int32
	Local   *replica.Manager
	Remote  BrokerClient
	Timeout time.Duration // for replication; must be shorter than the timeout of Remote
}

// Produce makes one attempt with acks=all. It returns the errors that deadletter.Options.Produce specifies.
func (p *DeadLetterProducer) Produce(ctx context.Context, to deadletter.Destination, batch []byte) error {
	var err error
	if to.Leader == p.NodeID {
		err = p.produceLocal(ctx, to, batch)
	} else {
		err = p.produceRemote(ctx, to, batch)
	}
	if err == nil {
		return nil
	}
	_, noResponse := err.(unreachable)
	switch k := kerr.TypedErrorForCode(errcode.Of(err)); {
	case k == kerr.MessageTooLarge || k == kerr.RecordListTooLarge:
		return fmt.Errorf("%w: %v", deadletter.ErrTooLarge, err)
	case noResponse || k.Retriable && k != kerr.CorruptMessage:
		return fmt.Errorf("%w: %v", deadletter.ErrUnavailable, err)
	}
	return err
}

func (p *DeadLetterProducer) produceLocal(ctx context.Context, to deadletter.Destination, batch []byte) error {
	partition, err := p.Local.Partition(to.Partition)
	if err != nil {
		return err
	}
	if t := p.Local.Image().Topic(to.Partition.Topic); t == nil || t.ID != to.TopicID {
		return replica.ErrUnknownTopicID
	}
	tenure := partition.Tenure()
	info, err := partition.Append(batch, replica.AppendOptions{Origin: record.Client, AllInSync: true, LeaderEpoch: replica.NoEpoch})
	if err != nil {
		return err
	}
	return partition.AwaitCommitted(ctx, tenure, info.LastOffset+1, time.Now().Add(p.Timeout))
}

func (p *DeadLetterProducer) produceRemote(ctx context.Context, to deadletter.Destination, batch []byte) error {
	const version = 13
	resp, err := p.Remote.Request(ctx, to.Leader, &kmsg.ProduceRequest{
		Acks: -1, TimeoutMillis: int32(p.Timeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{
			Topic: to.Partition.Topic, TopicID: to.TopicID,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: to.Partition.Partition, Records: batch}},
		}},
	}, version)
	if err != nil {
		return unreachable{fmt.Errorf("broker %d: %w", to.Leader, err)}
	}
	topics := resp.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return errUnexpectedResponse
	}
	result := &topics[0].Partitions[0]
	if err = kerr.ErrorForCode(result.ErrorCode); err != nil && result.ErrorMessage != nil {
		return fmt.Errorf("%w: %.500s", err, *result.ErrorMessage)
	}
	return err
}
