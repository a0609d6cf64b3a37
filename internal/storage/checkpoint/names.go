package checkpoint

import (
	"fmt"
	"strconv"
	"strings"
)

// This file has the file and directory names that several packages use. Segment file names are in package segment,
// and gregor's own files in ownfiles.go.

// Files of a log directory.
const (
	RecoveryPoints    = "recovery-point-offset-checkpoint"
	LogStartOffsets   = "log-start-offset-checkpoint"
	HighWatermarks    = "replication-offset-checkpoint"
	CleanerOffsets    = "cleaner-offset-checkpoint"
	MetaPropertyFile  = "meta.properties"
	CleanShutdown     = ".kafka_cleanshutdown"
	LockFile          = ".lock"
	BootstrapSnapshot = "bootstrap.checkpoint"   // initial metadata of a new cluster, up to Kafka 3.9
	RemoteIndexCache  = "remote-log-index-cache" // a directory: Kafka's cache for tiered storage
)

// Suffixes of partition directories that are not in use. The full name is topic-partition.id plus the suffix.
const (
	DeleteDirSuffix = "-delete" // scheduled for deletion
	StrayDirSuffix  = "-stray"  // set aside; see package discard
	FutureDirSuffix = "-future" // copy of a partition that is being moved from another log directory
)

// Files of a partition directory.
const (
	LeaderEpochs          = "leader-epoch-checkpoint"
	PartitionMetadataFile = "partition.metadata"
	QuorumState           = "quorum-state" // only in the directory of the metadata log
)

// Suffixes of the files in a partition directory whose names start with an offset.
const (
	ProducersSuffix = ".snapshot"   // producer state
	SnapshotSuffix  = ".checkpoint" // metadata snapshot
	PartSuffix      = ".part"       // after SnapshotSuffix: the snapshot is being written
	ReceivedSuffix  = ".received"   // after SnapshotSuffix: fetched from the leader, but has not replaced the log yet
)

// ParseOffset parses the offset in a file name. It rejects a sign.
func ParseOffset(digits string) (int64, bool) {
	offset, err := strconv.ParseUint(digits, 10, 63)
	return int64(offset), err == nil
}

// LeadingOffset returns the offset at the start of a file name. As in Kafka, that is everything before the first dot.
func LeadingOffset(name string) (int64, bool) {
	digits, _, _ := strings.Cut(name, ".")
	return ParseOffset(digits)
}

// ParseProducersName returns the offset in the name of a producer snapshot.
func ParseProducersName(name string) (int64, bool) {
	if !strings.HasSuffix(name, ProducersSuffix) {
		return 0, false
	}
	return LeadingOffset(name)
}

// SnapshotID formats the ID of a metadata snapshot from its end offset and epoch. The file name is the ID plus
// SnapshotSuffix.
func SnapshotID(end int64, epoch int32) string { return fmt.Sprintf("%020d-%010d", end, epoch) }

// ParseSnapshotID is the inverse of SnapshotID.
func ParseSnapshotID(id string) (end int64, epoch int32, ok bool) {
	offset, rest, ok := strings.Cut(id, "-")
	if !ok || len(offset) < 20 || len(rest) < 10 {
		return 0, 0, false
	}
	end, ok = ParseOffset(offset)
	e, err := strconv.ParseUint(rest, 10, 31)
	return end, int32(e), ok && err == nil
}

// ParseSnapshotName parses the file name of a metadata snapshot.
func ParseSnapshotName(name string) (end int64, epoch int32, ok bool) {
	id, ok := strings.CutSuffix(name, SnapshotSuffix)
	if !ok {
		return 0, 0, false
	}
	return ParseSnapshotID(id)
}
