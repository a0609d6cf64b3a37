package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// produceBytesMax limits the batch of ProduceOne. It is just under the client library's limit for a request, so that
// in practice only the topic's max.message.bytes limits a record.
const produceBytesMax = 99 << 20

// ProduceOne writes a record to the partition that it names, with acks=all and idempotence, and returns its offset. It
// creates no topic. If ctx ends first, the record may have been written.
func (c *Client) ProduceOne(ctx context.Context, r kgo.Record) (offset int64, _ error) {
	size, codec := len(r.Key)+len(r.Value), kgo.NoCompression()
	for _, h := range r.Headers { // a dead letter's stack trace can be its largest part
		size += len(h.Key) + len(h.Value)
	}
	if size > 64<<10 { // a copy of a compressed record may fit into max.message.bytes only if it is compressed too
		codec = kgo.GzipCompression()
	}
	producer, err := kgo.NewClient(append(slices.Clone(c.kafka.Opts()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(produceBytesMax), kgo.ProducerLinger(0))...)
	if err != nil {
		return Unknown, err
	}
	defer producer.Close()
	done := make(chan error, 1)
	producer.Produce(ctx, &r, func(_ *kgo.Record, err error) { done <- err })
	select {
	case err = <-done:
	case <-ctx.Done(): // the client library does not abandon a batch that it has sent
		err = ctx.Err()
	}
	switch {
	case err == nil:
		return r.Offset, nil
	case ctx.Err() != nil:
		return Unknown, fmt.Errorf("topic %s did not acknowledge the record, which may have been written: %w", r.Topic, ctx.Err())
	case errors.Is(err, kerr.ClusterAuthorizationFailed): // InitProducerId's error for a user who may write to no topic
		err = withMessage(err, "producing needs the permission Write on the topic")
	}
	return Unknown, topicError(r.Topic, err, "")
}
