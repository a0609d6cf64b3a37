package controller

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file keeps metadata.Partition.UsedOffsets, so that a leader which lacks committed records does not assign their
// offsets again.

// usedOffsets returns the offset at which the leader must continue after a change, or 0.
func (c *partitionChange) usedOffsets(after *metadata.Partition) (used int64) {
	elects := after.Leader != c.before.Leader && after.Leader != metadata.NoLeader
	if elects && c.compared != nil {
		used = c.compared.Used
	}
	endUnknown := c.givesUpLogs || elects && c.mayLackLogEnd(after)
	// A mirror assigns no offsets. It copies the lost records from its source again.
	if !endUnknown || mirrorstate.TopicOf(c.set.img, c.topic).ReadOnly() {
		return used
	}
	// The lost leader may have skipped one margin itself, just before it could report that.
	return max(used, c.before.UsedOffsets) + 2*topic.OffsetMargin
}

// mayLackLogEnd reports whether a new leader may lack committed records of which no available log has a trace.
func (c *partitionChange) mayLackLogEnd(after *metadata.Partition) bool {
	complete, lastLeader := standingOf(c.before)
	switch {
	case !recovering(after), slices.Contains(complete, after.Leader):
		return false // the election is clean
	case slices.Contains(lastLeader, after.Leader):
		return false // if a crash has taken records from it, it has reserved their offsets itself
	case c.compared != nil && c.compared.Best == after.Leader:
		return c.compared.EndUnknown
	}
	return true
}

// reachedOffset returns the record that stores the high watermark from a leader's report, or nil.
func reachedOffset(img *metadata.Image, broker int32, report *bestlog.Report) metadata.Record {
	t, p, err := findReplica(img, DirectoryAssignment{TopicID: report.TopicID, Partition: report.Partition}, broker)
	if err != nil || p.Leader != broker || p.LeaderEpoch != report.LeaderEpoch {
		return nil
	}
	if report.HighWatermark-p.UsedOffsets < topic.OffsetStep {
		return nil
	}
	r := metadata.NewPartitionChangeRecord()
	r.TopicID = t.ID
	r.PartitionID = report.Partition
	r.UsedOffsets = report.HighWatermark
	return r
}
