package sharestate

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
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

// ParseKey is the inverse of Key.String. The group ID may contain colons. An error matches ErrInvalidRequest.
func ParseKey(s string) (Key, error) {
	rest, partitionText, _ := strings.CutLast(s, ":")
	group, idText, hasID := strings.CutLast(rest, ":")
	if hasID && strings.TrimSpace(group) != "" {
		id, idErr := uuid.Parse(idText)
		partition, err := strconv.ParseInt(partitionText, 10, 32)
		if idErr == nil && err == nil {
			return Key{group, id, int32(partition)}, nil
		}
	}
	return Key{}, invalidRequest(fmt.Sprintf("the share coordinator key %.200q does not have the form groupId:topicId:partition", s))
}

// Shard returns the partition of __share_group_state that stores k, if that topic has count partitions.
func (k Key) Shard(count int32) int32 {
	return topic.PartitionForParts(count, k.Group, ":", k.TopicID.String(), ":", strconv.Itoa(int(k.Partition)))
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
	LogEpoch              LogEpoch
}

// Merge adds a change to s. It appends the batches without combining them, and ignores the epochs. The start offset never
// decreases, so a late change cannot make acknowledged records available again.
func (s *State) Merge(change State) {
	switch {
	case change.StartOffset > s.StartOffset:
		s.StartOffset, s.DeliveryCompleteCount = change.StartOffset, change.DeliveryCompleteCount
	case change.StartOffset == s.StartOffset:
		s.DeliveryCompleteCount = max(s.DeliveryCompleteCount, change.DeliveryCompleteCount)
	}
	s.Batches = append(s.Batches, change.Batches...)
}
