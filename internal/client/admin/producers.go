package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/logview"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Producer is the state that a partition's leader keeps of an idempotent or transactional producer (KIP-664).
type Producer struct {
	Partition        topic.Partition `json:"partition"`
	ProducerID       int64           `json:"producerId"`
	ProducerEpoch    int32           `json:"producerEpoch"`
	LastSequence     int32           `json:"lastSequence"`
	LastWrite        time.Time       `json:"lastWrite,omitzero"`
	CoordinatorEpoch int32           `json:"coordinatorEpoch"` // -1 if the producer has completed no transaction
	TransactionStart int64           `json:"transactionStart"` // the first offset of the open transaction, or -1
}

// DescribeProducers returns the producers of the selected partitions, sorted by partition and producer ID.
func (c *Client) DescribeProducers(ctx context.Context, selected ...Selection) (list []Producer, _ error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	s, err := c.selectPartitions(ctx, selected)
	if err != nil {
		return nil, err
	}
	online, failures := s.withLeader()
	if len(online) == 0 {
		return nil, failures
	}
	var partitions []topic.Partition
	for _, p := range online {
		partitions = append(partitions, partitionID(p))
	}
	req := kmsg.NewPtrDescribeProducersRequest()
	for name, numbers := range byTopic(partitions) {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: name, Partitions: numbers})
	}
	resp, err := req.RequestWith(ctx, c.kafka)
	failures = errors.Join(failures, err)
	if resp == nil {
		return nil, failures
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			id := topic.Partition{Topic: t.Topic, Partition: p.Partition}
			if err := responseError(p.ErrorCode, p.ErrorMessage); err != nil {
				failures = errors.Join(failures, fmt.Errorf("%v: %w", id, err))
			}
			for i := range p.ActiveProducers {
				list = append(list, producerOf(id, &p.ActiveProducers[i]))
			}
		}
	}
	slices.SortFunc(list, func(a, b Producer) int {
		return cmp.Or(a.Partition.Compare(b.Partition), cmp.Compare(a.ProducerID, b.ProducerID))
	})
	return list, failures
}

func producerOf(id topic.Partition, a *kmsg.DescribeProducersResponseTopicPartitionActiveProducer) Producer {
	p := Producer{id, a.ProducerID, a.ProducerEpoch, a.LastSequence, time.Time{}, a.CoordinatorEpoch, a.CurrentTxnStartOffset}
	if a.LastTimestamp >= 0 {
		p.LastWrite = time.UnixMilli(min(a.LastTimestamp, logview.LastMs-24*3600_000)) // JSON ends with the year 9999, in any time zone
	}
	return p
}
