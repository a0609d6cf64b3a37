package commitlog

import (
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// Reasons for rejecting a request. The errors of this package match them with errors.Is. Errors of package record, such
// as a wrong CRC or an unknown codec, are passed on unchanged.
var (
	ErrOffsetOutOfRange             = errors.New("offset out of range")
	ErrRecordListTooLarge           = errors.New("batches are larger than segment.bytes")
	ErrOutOfOrderSequence           = producer.ErrOutOfOrderSequence
	ErrInvalidProducerEpoch         = producer.ErrInvalidProducerEpoch
	ErrInvalidTxnState              = producer.ErrInvalidTxnState
	ErrUnknownRetry                 = producer.ErrUnknownRetry
	ErrNoProducerMemory             = producer.ErrNoMemory
	ErrStaleGuard                   = producer.ErrStaleGuard
	ErrTransactionCoordinatorFenced = producer.ErrTransactionCoordinatorFenced
	ErrOffsetsOutOfOrder            = errors.New("offsets out of order")
	ErrUnexpectedOffset             = errors.New("append below the log end")
	ErrInconsistentTopicID          = errors.New("inconsistent topic id")
)

// ErrOffsetRemote means that an offset is in the log, but only in remote storage. Read returns it unwrapped.
var ErrOffsetRemote = errors.New("offset has moved to tiered storage")

// ErrMessageTooLarge means that a batch is larger than max.message.bytes.
var ErrMessageTooLarge = record.ErrTooLarge

// ErrNoOffsets means that the offsets of the records would reach 2^63 - 1.
var ErrNoOffsets = errors.New("the partition has run out of offsets")

// ErrStorage matches every error that the request did not cause. Either the log rejects all changes because it is
// closed or a file operation failed (*StorageError), or it is unchanged and ran out of disk space (*DiskFullError),
// file descriptors or memory (*StepError).
var ErrStorage = errors.New("storage error")

// ErrClosed is the cause of a storage error after Close.
var ErrClosed = errors.New("log is closed")

// An UnexpectedOffsetError rejects a follower's append that starts below the log end. It matches ErrUnexpectedOffset.
type UnexpectedOffsetError struct {
	FirstOffset, LastOffset int64 // of the rejected set
	End                     int64 // of the log
}

func (e *UnexpectedOffsetError) Error() string {
	return fmt.Sprintf("%v: offsets %d to %d, log end %d", ErrUnexpectedOffset, e.FirstOffset, e.LastOffset, e.End)
}

func (e *UnexpectedOffsetError) Is(target error) bool { return target == ErrUnexpectedOffset }

// A StepError reports that an operation such as an append, a roll or a flush failed for a reason other than the log's
// files or its disk. The log is unchanged and remains writable.
type StepError struct {
	Partition topic.Partition
	Op        string // the operation that failed
	Err       error
}

func (e *StepError) Error() string { return fmt.Sprintf("%v: %s: %v", e.Partition, e.Op, e.Err) }

func (e *StepError) Unwrap() error { return e.Err }

// Is makes the error match ErrStorage, which tells clients to retry, unless invalid values caused it.
func (e *StepError) Is(target error) bool {
	return target == ErrStorage && vfs.FaultOf(e.Err) != vfs.ValueFault
}

// A StorageError is returned by a failed log, which rejects all changes until it is reopened. It matches ErrStorage.
type StorageError struct {
	Partition topic.Partition
	Op        string // the operation that made the log fail
	Err       error
}

func (e *StorageError) Error() string { return fmt.Sprintf("%v: %s: %v", e.Partition, e.Op, e.Err) }

func (e *StorageError) Unwrap() error        { return e.Err }
func (e *StorageError) Is(target error) bool { return target == ErrStorage }
