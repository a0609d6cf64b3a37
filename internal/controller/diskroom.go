package controller

import "github.com/gregor-kafka/gregor/internal/topic"

// checkRoom rejects new partitions whose metadata records would use the disk space that elections and deletions need.
// count includes the records that the request has produced so far. Internal topics are exempt, because consumers need them.
func (r *Rules) checkRoom(name string, count int) error {
	if r.HasRoomForPartitions == nil || topic.IsBrokerState(name) || r.HasRoomForPartitions(count) {
		return nil
	}
	return reject(PolicyViolation, "cannot create the partitions of topic %s: the disk of the active controller's metadata log is full; "+
		"free space, enlarge the disk or delete a topic", name)
}
