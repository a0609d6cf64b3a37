package sharestate

import (
	"strconv"

	"github.com/gregor-kafka/gregor/internal/uuid"
)

// A Key identifies a share partition: one partition of a topic, as one share group consumes it.
type Key struct {
	Group     string
	TopicID   uuid.UUID
	Partition int32
}

// String returns the coordinator key, "group:topicId:partition", which FindCoordinator takes.
func (k Key) String() string {
	return k.Group + ":" + k.TopicID.String() + ":" + strconv.Itoa(int(k.Partition))
}

// A RecordState is the delivery state of a record. The values are those of Kafka's protocol and records.
type RecordState int8

// The delivery states. Acquired is never stored.
const (
	Available RecordState = iota
	Acquired
	Acknowledged
	Archiving // the record is being written to the dead letter topic
	Archived
)

func (s RecordState) String() string {
	if s < Available || s > Archived {
		return "RecordState(" + strconv.Itoa(int(s)) + ")"
	}
	return [...]string{"Available", "Acquired", "Acknowledged", "Archiving", "Archived"}[s]
}

// A Batch is a range of offsets that have the same state and delivery count. It includes First and Last.
type Batch struct {
	First, Last   int64
	State         RecordState
	DeliveryCount int16
}

// State is the stored state of a share partition, or a change to it.
type State struct {
	StateEpoch, LeaderEpoch int32
	// StartOffset is the share partition start offset. It is -1 if no leader has chosen one yet, and in a change that
	// does not move it.
	StartOffset int64
	// DeliveryCompleteCount is the number of acknowledged or archived offsets at or after StartOffset, or -1 if unknown.
	DeliveryCompleteCount int32
	Batches               []Batch
}
