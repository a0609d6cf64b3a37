package coordinator

import (
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Log gives the runtime access to the partitions of its topic. The broker implements it on top of replica.Manager.
// Methods are called concurrently for different partitions, and one at a time for each partition.
type Log interface {
	// Append writes one batch as the leader of p in the given leader epoch, validated as a coordinator write
	// (record.Coordinator). It does not wait for the followers, so that several batches can be committed together.
	// Append may modify batch, but must not retain it.
	//
	// An error that matches ErrUncertain means that the batch may be in the log, now or later. Any other error means
	// that it is not and never will be.
	Append(ctx context.Context, p topic.Partition, epoch int32, batch []byte, o AppendOptions) (Appended, error)

	// AwaitCommitted waits until everything that was in the log of p at the time of the call is committed. A new leader
	// needs this because it does not yet know which records the previous leader acknowledged, and clients must not see
	// records that the next leader might lack. It returns an error if this broker stops leading p or ctx is done.
	AwaitCommitted(ctx context.Context, p topic.Partition) error

	// Replay calls visit for every batch of p in order, including control batches, from the log start offset to the
	// high watermark at the time of the call. A batch is valid only during its visit. Replay stops at the first error
	// from visit or from reading. It continues after corrupt or lost offsets, and then returns an *IncompleteError.
	Replay(ctx context.Context, p topic.Partition, visit func(record.Batch) error) error
}

// Appended describes a batch that is in the leader's log.
type Appended struct {
	First int64 // the offset of its first record

	// Wait returns once the batch is committed (acks=all). After an error, the batch may still be committed. Wait is nil if
	// the batch is committed already.
	Wait func() error
}

// A FailoverLog is a Log whose partitions can move to this broker. A client may learn of that a moment before Lead is
// called.
type FailoverLog interface {
	// AwaitLeadership waits briefly if this broker may be about to become the leader of p, and otherwise returns at once.
	AwaitLeadership(ctx context.Context, p topic.Partition)
}

// AppendOptions are the commitlog append options that transactional batches and markers need.
type AppendOptions struct {
	Guard              *commitlog.VerificationGuard
	TransactionVersion int16
	IfUnconfirmed      bool // see Marker
}

// ErrUncertain matches an error that leaves it unknown whether a batch will be committed, because
// replication timed out or the write failed partway. The shard then discards its state and reloads it from the log.
var ErrUncertain = errors.New("the outcome of the append is unknown")

// Errors with which Submit and Call reject an event.
var (
	// ErrNotCoordinator means that this broker does not lead the partition.
	ErrNotCoordinator = errors.New("this broker is not the coordinator")
	// ErrLoading means that the partition's log is still being replayed.
	ErrLoading = errors.New("the coordinator is still loading its partition")
	// ErrClosed means that the runtime has been closed.
	ErrClosed = errors.New("the coordinator is shutting down or the request was canceled")
)

// ErrIncomplete is the error of SubmitIfComplete for a shard that has skipped corrupt offsets.
var ErrIncomplete = errors.New("the coordinator has loaded its partition without corrupt offsets")

// ErrBatchTooLarge is passed to Write.Done if the records of the write do not fit in one batch.
var ErrBatchTooLarge = errors.New("records do not fit in a batch")
