package faultdir

import (
	"path"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A FileKind is the purpose of a file in a log directory.
type FileKind string

// The kinds of files. The files of the metadata log have their own kinds.
const (
	LogFile           FileKind = ".log"
	OffsetIndex       FileKind = ".index"
	TimeIndex         FileKind = ".timeindex"
	TxnIndex          FileKind = ".txnindex"
	ProducerSnapshot  FileKind = ".snapshot"
	LeaderEpochs      FileKind = "leader-epoch-checkpoint"
	PartitionMetadata FileKind = "partition.metadata"
	TxnSummaries      FileKind = checkpoint.TxnSummaries
	PartitionDir      FileKind = "partition directory"

	RecoveryPoints FileKind = "recovery-point-offset-checkpoint"
	LogStarts      FileKind = "log-start-offset-checkpoint"
	HighWatermarks FileKind = "replication-offset-checkpoint"
	CleanerPoints  FileKind = "cleaner-offset-checkpoint"
	MetaProperties FileKind = "meta.properties"
	CleanShutdown  FileKind = ".kafka_cleanshutdown"
	CleanState     FileKind = "gregor-clean-state"
	OwnLogStarts   FileKind = checkpoint.LogStarts
	Bootstrap      FileKind = "bootstrap.checkpoint"

	MetadataLog       FileKind = "metadata .log"
	MetadataSnapshot  FileKind = "metadata .checkpoint"
	MetadataCompanion FileKind = "metadata companion" // files that the quorum writes but does not need
	MetadataDir       FileKind = "metadata directory"
	QuorumState       FileKind = "quorum-state"

	OtherFile FileKind = "other"
)

// inDir has the files at the top level of a log directory.
var inDir = map[string]FileKind{
	checkpoint.RecoveryPoints: RecoveryPoints, checkpoint.LogStartOffsets: LogStarts, checkpoint.HighWatermarks: HighWatermarks,
	string(CleanerPoints): CleanerPoints, checkpoint.MetaPropertyFile: MetaProperties, checkpoint.CleanShutdown: CleanShutdown,
	string(CleanState): CleanState, string(OwnLogStarts): OwnLogStarts, string(Bootstrap): Bootstrap,
}

// metadataDir is the name of the directory of the metadata log.
const metadataDir = topic.ClusterMetadata + "-0"

// kindOf returns the kind of a file.
func kindOf(name string) FileKind {
	base := path.Base(name)
	if kind, ok := inDir[base]; ok {
		return kind
	}
	kind := OtherFile
	switch ext := FileKind(path.Ext(base)); {
	case base == string(LeaderEpochs), base == string(PartitionMetadata), base == string(TxnSummaries):
		kind = FileKind(base)
	case base == string(QuorumState):
		return QuorumState
	case ext == ".checkpoint":
		return MetadataSnapshot
	case len(base) == 20+len(ext) && strings.Trim(base[:20], "0123456789") == "":
		switch ext {
		case LogFile, OffsetIndex, TimeIndex, TxnIndex, ProducerSnapshot:
			kind = ext
		}
	}
	if path.Base(path.Dir(name)) != metadataDir || kind == OtherFile {
		return kind
	}
	if kind == LogFile {
		return MetadataLog
	}
	return MetadataCompanion
}

// partitionOf returns the partition that a file, or a directory, belongs to.
func partitionOf(name string) (topic.Partition, bool) {
	for _, dir := range []string{path.Base(path.Dir(name)), path.Base(name)} {
		if p, err := topic.ParsePartition(dir); err == nil && topic.ValidateName(p.Topic) == nil && p.Topic != topic.ClusterMetadata {
			return p, true
		}
	}
	return topic.Partition{}, false
}

// identity reports whether a file establishes the node's identity or metadata. A fault in such a file may justify a
// failed startup.
func (k FileKind) identity() bool {
	switch k {
	case MetaProperties, Bootstrap, MetadataLog, MetadataSnapshot, MetadataCompanion, MetadataDir, QuorumState:
		return true
	}
	return false
}
