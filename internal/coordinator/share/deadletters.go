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

	// Write produces one record for each offset of each letter. All letters are of one share partition, in offset
	// order. Write blocks and retries, and may be called concurrently. It logs its failures. The records are archived
	// afterwards even if it fails, as in Kafka, unless ctx has ended.
	Write(ctx context.Context, letters []DeadLetter) error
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
