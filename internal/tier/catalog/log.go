package catalog

import (
	"context"
	"errors"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// ErrRejected means that repeating an append cannot succeed until an operator acts.
var ErrRejected = errors.New("the record was rejected")

// A Log gives access to __remote_log_metadata, on this broker or on others. Each method makes one attempt. The methods
// may be called concurrently.
type Log interface {
	// Topic returns the topic as this broker's metadata has it, and a channel that is closed when that may have changed.
	Topic() (Topic, <-chan struct{})

	// Create creates the topic. It is not an error if the topic exists.
	Create(ctx context.Context) error

	// Append appends a batch with acks=all, and returns its base offset. It may modify batch.
	Append(ctx context.Context, topicID uuid.UUID, leader, partition int32, batch []byte) (int64, error)

	// Ends stores the high watermark or an error in each query. It fails for a partition whose leader is new and does
	// not know the high watermark yet (KIP-207).
	Ends(ctx context.Context, leader int32, queries []Query)

	// Starts stores the log start offset or an error in each query.
	Starts(ctx context.Context, leader int32, queries []Query)

	// Fetch stores committed batches, from the one that contains Offset on, or an error in each query. If there are
	// none, it waits for at most the given time.
	Fetch(ctx context.Context, topicID uuid.UUID, leader int32, queries []Query, wait time.Duration)
}

// A Topic describes __remote_log_metadata. It is the zero value if the topic does not exist.
type Topic struct {
	ID      uuid.UUID
	Leaders []Leader // by partition
}

// A Leader is the leader of a partition. ID is negative if there is none.
type Leader struct{ ID, Epoch int32 }

// A Query is a request for one partition, and its result.
type Query struct {
	Partition, LeaderEpoch int32
	Offset                 int64  // the argument of Fetch, and the result of Starts and Ends
	Batches                []byte // the result of Fetch; the last batch may be incomplete
	Err                    error
}
