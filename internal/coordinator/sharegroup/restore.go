package sharegroup

import "github.com/gregor-kafka/gregor/internal/coordinator"

// RestoredEpoch is the epoch of a restored group, and the state epoch of its share partitions.
const RestoredEpoch = 1

// RestoredRecords returns the records of a group that has no members and has initialized the given topics.
func RestoredRecords(id string, topics []Topic) []coordinator.Record {
	var g Group
	g.Epoch, g.TargetEpoch = RestoredEpoch, RestoredEpoch
	return []coordinator.Record{
		{Key: keyEpoch.of(id), Value: g.epochValue()},
		{Key: keyTargetEpoch.of(id), Value: g.targetEpochValue()},
		{Key: keyTopics.of(id), Value: topicsValue(topics)},
	}
}
