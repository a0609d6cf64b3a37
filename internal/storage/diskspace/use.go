package diskspace

import (
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Use is the purpose of a write. As a disk fills, the uses stop in this order.
type Use uint8

const (
	// Spooled is the temporary file of a Produce request that is too large for memory. It may use a part of the reserve, because
	// its space is free again when the request ends.
	Spooled Use = iota
	// NewRecords are those of producers, and of moves between log directories.
	NewRecords
	// Copies are the appends of followers, and the output of compaction and repair. Followers continue after producers have
	// stopped, so that equal disks do not leave accepted records uncommitted.
	Copies
	// Rebuildable is the indexes, producer snapshots and transaction summaries of user topics, which a startup or shutdown
	// writes for every partition. At other times they count as Completion, because a transaction marker may need a roll.
	Rebuildable
	// NewPartitions is the directory and the partition.metadata of a user topic's partition.
	NewPartitions
	// Completion is a write that readers wait for: a transaction marker, or a follower's copy of an earlier leader epoch,
	// without which the new leader has no end offset.
	Completion
	// BrokerState is the records of the internal topics, which consumer groups and uploads to tiered storage need.
	BrokerState
	// Indexes are the offset and time indexes of the internal topics.
	Indexes
	// Checkpoints are all other files.
	Checkpoints
	// Metadata is the metadata log, the journal and the log start offsets, which make elections and deletions durable.
	Metadata
)

const (
	// StartupRoom is the space that is enough for a node with few partitions to start, win an election and delete a topic.
	StartupRoom = 128 << 10
	// MetadataRoom is the part of StartupRoom that only Metadata may use.
	MetadataRoom = 32 << 10
	// partitionRoom is the space for the metadata records of one partition during the elections after a restart.
	partitionRoom = 2 << 10
)

// A Level is the space of a directory at one moment, in bytes.
type Level struct {
	Total, Free int64 // of the file system
	Reserve     int64 // gregor.disk.reserve.bytes, limited to 5% of Total
	Held        int64 // in the reserve file

	spooled   int64 // the part of Free that spool files occupy for the moment
	exhausted bool  // see Dir.Load
}

// ReserveOf returns the reserve of a file system of the given size: the configured one, but at most 5%.
func ReserveOf(configured, total int64) int64 { return min(configured, total/20) }

// Full reports whether producers are rejected.
func (l Level) Full() bool { return l.Free < l.Reserve }

// heldMax returns the size of a complete reserve file.
func (l Level) heldMax() int64 { return l.Reserve / 4 }

// startupRoom returns the space that a startup with the given number of partitions should have.
func (l Level) startupRoom(partitions int) int64 {
	return max(StartupRoom, min(int64(partitions)*partitionRoom, l.kept(BrokerState)))
}

// kept returns how much of the reserve file a use must leave to the later ones.
func (l Level) kept(u Use) int64 {
	switch u {
	case Spooled, NewRecords, Copies:
		return l.heldMax()
	case Rebuildable:
		return l.heldMax() / 8 * 7
	case NewPartitions:
		return l.heldMax() / 4 * 3
	case Completion:
		return l.heldMax() / 2
	case BrokerState:
		return l.heldMax() / 4
	case Indexes:
		return l.heldMax() / 8
	case Checkpoints:
		return l.heldMax() / 16
	}
	return 0
}

// admits reports whether a use may write size bytes. One append of new records may cross into the reserve. Otherwise the
// disk would reject large batches without being reported as full.
func (l Level) admits(u Use, size int64) bool {
	left := l.Free - l.spooled - size
	switch u {
	case Spooled:
		return !l.Full() && left >= l.Reserve/4*3
	case NewRecords:
		return !l.Full() && l.Free-l.spooled >= l.Reserve/2
	case Copies:
		return !l.Full() && left >= 0 || left >= l.Reserve/2
	case Checkpoints:
		return !l.exhausted || left >= MetadataRoom
	case Metadata:
		return true
	}
	return left+l.Held >= l.kept(u)
}

// useOfFile returns the use of the writes to a file. isLog means that Dir.Take has already admitted them.
func useOfFile(path string) (u Use, isLog bool) {
	name, parent := filepath.Base(path), topicOf(filepath.Dir(path))
	isIndex := strings.Contains(name, ".index") || strings.Contains(name, ".timeindex")
	isSnapshot := strings.Contains(name, checkpoint.ProducersSuffix)
	isInternal := topic.IsClusterState(parent)
	switch {
	case filepath.Ext(name) == filepath.Ext(checkpoint.SpoolFiles):
		return Spooled, false
	case !isInternal && (isIndex || isSnapshot || strings.HasPrefix(name, checkpoint.TxnSummaries)):
		return Rebuildable, false
	case strings.HasPrefix(name, checkpoint.PartitionMetadataFile) && useOfDir(filepath.Dir(path)) == NewPartitions:
		return NewPartitions, false
	case strings.HasPrefix(name, checkpoint.PartitionMetadataFile), isSnapshot: // the metadata log works without them
		return Checkpoints, false
	case name == checkpoint.Journal: // it asks before it grows, and a deletion may have to void entries first
		return Metadata, false
	case parent == topic.ClusterMetadata, strings.HasPrefix(name, checkpoint.LogStarts):
		return Metadata, false
	case strings.HasSuffix(name, ".log") && topic.IsBrokerState(parent):
		return BrokerState, true
	case strings.HasSuffix(name, ".log"):
		return Completion, true
	case strings.Contains(name, ".log.") && !strings.Contains(name, ".aside"):
		return Copies, false
	case isIndex:
		return Indexes, false
	}
	return Checkpoints, false
}

// useOfDir returns the use of a new directory.
func useOfDir(path string) Use {
	switch name := topicOf(path); {
	case name == topic.ClusterMetadata:
		return Metadata
	case topic.IsBrokerState(name):
		return BrokerState
	}
	_, err := topic.ParsePartition(filepath.Base(path))
	if err != nil {
		return Completion // a follower may have to set records aside before it can copy any
	}
	return NewPartitions
}

// topicOf returns the topic in the name of a partition's directory.
func topicOf(dir string) string {
	name := filepath.Base(dir)
	return name[:max(strings.LastIndexByte(name, '-'), 0)]
}
