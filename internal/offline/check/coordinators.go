package check

import (
	"encoding/binary"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// coordinatorPartitions returns the partition count of a coordinator's topic. It returns 0 for other topics, and if
// there is no metadata log.
func (t *topics) coordinatorPartitions(name string) int32 {
	if t.image == nil || !topic.IsInternal(name) {
		return 0
	}
	if found := t.image.Topic(name); found != nil {
		return int32(len(found.Partitions))
	}
	return 0
}

// checkCoordinatorPartition detects a coordinator segment that was copied from another partition, which its offsets
// cannot reveal. It checks that the coordinator key in the first record of a batch hashes to this partition.
// It reports at most one finding per file, and only a note, because partitions may have been added to the topic.
func (s *segmentCheck) checkCoordinatorPartition(position int64, b record.Batch) {
	if s.coordinatorPartitions == 0 || s.misplaced || b.IsControl() {
		return
	}
	for r, err := range b.AllRecords() {
		id, ok := coordinatorID(s.name.Topic, r.Key)
		if want := topic.PartitionFor(id, s.coordinatorPartitions); err == nil && ok && want != s.name.Partition {
			s.misplaced = true
			s.note(s.path, position, r.Offset, "record for %q belongs to partition %d of %d; "+
				"the segment comes from another partition, or the topic's partition count has changed",
				id, want, s.coordinatorPartitions)
		}
		return
	}
}

// coordinatorID returns the group or transactional ID that follows the version in the key of a coordinator record. For
// __share_group_state, it adds the topic ID and the partition, as "group:topicId:partition".
func coordinatorID(topicName string, key []byte) (string, bool) {
	const version, length = 2, 2
	if len(key) < version+length {
		return "", false
	}
	size := int(binary.BigEndian.Uint16(key[version:]))
	rest := key[version+length:]
	if size > len(rest) {
		return "", false
	}
	id := string(rest[:size])
	rest = rest[size:]
	if topicName != topic.ShareGroupState {
		return id, true
	}
	const topicID, partition = 16, 4
	if len(rest) < topicID+partition {
		return "", false
	}
	return fmt.Sprintf("%s:%s:%d", id, uuid.UUID(rest), int32(binary.BigEndian.Uint32(rest[topicID:]))), true
}
