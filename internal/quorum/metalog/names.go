package metalog

import (
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// damagedSuffix is appended to the name of a corrupt checkpoint when the operator accepts its loss. All other file
// names are defined by packages checkpoint and segment.
const damagedSuffix = ".damaged"

// logDir returns the directory of the metadata log within a log directory.
func logDir(dir string) string {
	return filepath.Join(dir, topic.Partition{Topic: topic.ClusterMetadata, Partition: 0}.String())
}

func segmentName(base int64) string { return segment.Name(base, segment.LogFile, "") }

// parseSegment returns the base offset in the name of a .log file. The name must have all 20 digits.
func parseSegment(name string) (base int64, ok bool) {
	base, kind, suffix, ok := segment.ParseName(name)
	isLogFile := ok && kind == segment.LogFile && suffix == ""
	return base, isLogFile && len(name) >= len(segmentName(0))
}

// A snapshotID names a snapshot, which holds the state before endOffset. That is the base offset of a batch or the log
// end offset. epoch is the epoch of the last batch before it.
type snapshotID struct {
	endOffset int64
	epoch     int32
}

// bootstrapID names the checkpoint with the initial records of a new cluster. It is not a snapshot of the log.
var bootstrapID = snapshotID{}

func (id snapshotID) String() string { return checkpoint.SnapshotID(id.endOffset, id.epoch) }

// parseCheckpoint returns the id in the name of a checkpoint.
func parseCheckpoint(name string) (snapshotID, bool) {
	end, epoch, ok := checkpoint.ParseSnapshotName(name)
	return snapshotID{end, epoch}, ok
}

// privateMode is the mode of files with metadata records, which can contain passwords and SCRAM keys.
const privateMode = 0o600
