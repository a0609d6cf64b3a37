package share

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// DeadLetters writes records that a share group gave up on to the group's dead letter topic (KIP-1191).
type DeadLetters interface {
	// Enabled reports whether the group has a dead letter topic and share.version allows it. It must not block.
	Enabled(group string) bool

	// Groups returns the groups for which Enabled is true.
	Groups() []string

	// Write produces one record for each offset in the queue, and finishes it there. It retries until the queue is empty
	// or ctx ends, and reports what holds it up. It may be called concurrently for different queues.
	Write(ctx context.Context, q LetterQueue)
}

// A LetterQueue holds the dead letters of one share partition.
type LetterQueue interface {
	// Due returns the letters that are not finished, in offset order.
	Due() []DeadLetter

	// Finish archives the records in the ranges, which are in offset order. stuck means that others have failed, and that
	// the caller waits before it tries them again.
	Finish(ranges []Range, stuck bool)
}

// A DeadLetter is a range of records of a partition that this broker leads.
type DeadLetter struct {
	Group         string
	TopicID       uuid.UUID
	Partition     topic.Partition
	First, Last   int64
	DeliveryCount int16
	Cause         Cause
}

// A Cause is the reason why a record became a dead letter.
type Cause int8

// The causes of dead letters.
const (
	Rejected              Cause = iota // a consumer rejected the record
	DeliveryCountExceeded              // the record reached share.delivery.count.limit
)

// String returns Kafka's text for the header __dlq.errors.message.
func (c Cause) String() string {
	if c == Rejected {
		return "Offset rejected by client."
	}
	return "Offset delivery count exceeded the threshold."
}
