package tool

import (
	"cmp"
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Partition is Kafka's TopicPartition.
type Partition struct {
	Topic  string
	Number int32
}

func (p Partition) String() string { return p.Topic + "-" + strconv.Itoa(int(p.Number)) }

// Hash is TopicPartition.hashCode, for HashOrder.
func (p Partition) Hash() int32 { return PartitionHash(p.Topic, p.Number) }

// Compare orders partitions by topic and then by number.
func (p Partition) Compare(other Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, other.Topic), cmp.Compare(p.Number, other.Number))
}

// TopicMetadata returns the metadata of the named topics, each with its own error code. It creates no topic.
func (c *Client) TopicMetadata(ctx context.Context, names []string) (map[string]kmsg.MetadataResponseTopic, error) {
	topics := map[string]kmsg.MetadataResponseTopic{}
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		if _, ok := topics[name]; !ok {
			topics[name] = kmsg.MetadataResponseTopic{Topic: &name, ErrorCode: kerr.UnknownTopicOrPartition.Code}
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}
	if len(names) == 0 {
		return topics, nil
	}
	resp, err := req.RequestWith(ctx, c.Call("describeTopics"))
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		if t.Topic != nil {
			topics[*t.Topic] = t
		}
	}
	return topics, nil
}

// The timestamps with which ListOffsets requests the two ends of a log.
const (
	LatestTimestamp   = -1
	EarliestTimestamp = -2
)

// OffsetsAt returns the offset of each partition at a timestamp, or -1 if no record is that recent. It fails if any
// partition fails. With committed, the latest offset is the last stable offset.
func (c *Client) OffsetsAt(ctx context.Context, partitions []Partition, timestamp int64, committed bool) (map[Partition]int64, error) {
	if len(partitions) == 0 {
		return map[Partition]int64{}, nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	if committed {
		req.IsolationLevel = 1
	}
	index := map[string]int{}
	for _, p := range partitions {
		if _, ok := index[p.Topic]; !ok {
			index[p.Topic] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.Topic})
		}
		t, entry := &req.Topics[index[p.Topic]], kmsg.NewListOffsetsRequestTopicPartition()
		entry.Partition, entry.Timestamp = p.Number, timestamp
		t.Partitions = append(t.Partitions, entry)
	}
	return Do(ctx, c.Call("listOffsets"), func(ctx context.Context) (map[Partition]int64, error) {
		resp, err := req.RequestWith(ctx, c.Kafka)
		if err != nil {
			return nil, RetryIfRetriable(err)
		}
		offsets := make(map[Partition]int64, len(partitions))
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return nil, RetryIfRetriable(err)
				}
				offsets[Partition{t.Topic, p.Partition}] = p.Offset
			}
		}
		return offsets, nil
	})
}

// RetryIfRetriable marks an error of package kerr with Retry if the protocol defines its code as retriable.
func RetryIfRetriable(err error) error {
	if kerr.IsRetriable(err) {
		return Retry(err)
	}
	return err
}
