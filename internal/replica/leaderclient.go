package replica

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A Leader is a connection to a broker that leads partitions that this broker follows. It is not safe for concurrent
// use. After a failed call, it is unknown whether the leader processed the request.
type Leader interface {
	// Fetch sends a fetch request. The response is valid until the next call.
	Fetch(ctx context.Context, q *LeaderFetch) (*LeaderResponse, error)
	// LogOffsets returns the leader's log start and end offsets. epoch is the caller's current leader epoch.
	LogOffsets(ctx context.Context, topic string, index, epoch int32) (start, end int64, err error)
	// Lookup returns the offset for one of commitlog's special timestamps. It is -1 if the leader cannot tell.
	Lookup(ctx context.Context, topic string, index, epoch int32, timestamp int64) (segment.TimestampOffset, error)
	// EpochEnd returns the leader's largest epoch up to requested, and its end offset.
	EpochEnd(ctx context.Context, topic string, index, epoch, requested int32) (EpochEnd, error)
	// Close closes the connection.
	Close()
}

// A LeaderFetch is a follower's fetch request. In an incremental fetch it lists only the partitions that changed.
type LeaderFetch struct {
	Follower
	MaxWait      time.Duration
	MinBytes     int
	MaxBytes     int
	PartitionMax int // bytes
	SessionID    int32
	SessionEpoch int32
	Partitions   []RequestedPartition // grouped by topic
	Forgotten    []PartitionID        // grouped by topic

	// These fields are not sent to the leader.
	AfterSync bool // the follower has waited for its disk since its previous fetch
	// KeepRecords means that the buffer of the previous response must not be reused, because its records are in use or
	// it is too large.
	KeepRecords bool
}

// A RequestedPartition is one partition of a LeaderFetch.
type RequestedPartition struct {
	PartitionID
	Offset      int64
	LogStart    int64
	LeaderEpoch int32
	LastEpoch   int32
	DiskFull    bool // see FollowerFetch.DiskFull
}

// A LeaderResponse is the response to a LeaderFetch. If Err, a fetch session error, is set, there are no partitions.
type LeaderResponse struct {
	Err        error
	SessionID  int32
	Partitions []ResponsePartition
	Withheld   bool // a quota has emptied it, so it does not mean that nothing has changed
}

// A ResponsePartition is one partition of a LeaderResponse.
type ResponsePartition struct {
	PartitionID
	CorruptEnd    int64 // see FetchResult.CorruptEnd; 0 from Kafka and earlier releases
	Err           error // if set, the fields below are meaningless
	Diverging     *EpochEnd
	HighWatermark int64
	LogStart      int64
	Records       []byte
}
