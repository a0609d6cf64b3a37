package search

import (
	"context"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Get returns the record at an offset, with a mark if it is not committed. If there is no such record, the error
// matches ErrNoRecord and says why.
func Get(ctx context.Context, brokers admin.Brokers, p topic.Partition, offset int64) (*kgo.Record, error) {
	if offset < 0 || offset == math.MaxInt64 {
		return nil, fmt.Errorf("%v has %w at offset %d", p, ErrNoRecord, offset)
	}
	r, err := open(ctx, brokers, Query{Topic: p.Topic, Partitions: []int32{p.Partition}, Oldest: true, Limit: 1,
		From: new(admin.OffsetPosition(offset)), To: new(admin.OffsetPosition(offset + 1))}, false)
	if err != nil {
		return nil, err
	}
	defer r.close()
	result, err := r.search(ctx, nil)
	if err != nil {
		return nil, err
	}
	reason := "compaction has removed it, or it is a transaction marker"
	switch log := r.parts[0].log; {
	case len(result.Records) > 0:
		r.markUncommitted(ctx, result.Records)
		return result.Records[0], nil
	case result.Stopped == StoppedUnavailable:
		return nil, fmt.Errorf("%v: %w", p, &admin.BrokerError{Code: kerr.LeaderNotAvailable, Message: result.Gaps[0].Detail})
	case result.Cursor != "":
		return nil, fmt.Errorf("%v: offset %d was not read in time: %w", p, offset, context.DeadlineExceeded)
	case offset < log.start:
		reason = fmt.Sprintf("it has been deleted, and the log starts at offset %d", log.start)
	case len(result.Gaps) > 0:
		return nil, fmt.Errorf("%v: %w", p, &admin.BrokerError{Code: kerr.CorruptMessage, Message: fmt.Sprintf("the batch with offset %d is corrupt", offset)})
	case offset >= log.end:
		reason = fmt.Sprintf("the high watermark is %d", log.end)
	}
	return nil, fmt.Errorf("%v has %w at offset %d: %s", p, ErrNoRecord, offset, reason)
}
