package files

import (
	"cmp"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const offsetsSuffix = "-offset-checkpoint"

// A Kind identifies the contents of a file in a log directory.
type Kind int

const (
	OtherFile Kind = iota
	LogFile
	OffsetIndexFile
	TimeIndexFile
	TxnIndexFile
	ProducerSnapshot
	KRaftSnapshot
	OffsetCheckpoint
	EpochCheckpoint
	PartitionMetadata
	MetaProperties
	QuorumState
	CleanShutdown
	CleanState
	LeftAlone // gregor-left-alone
	OwnFile   // any other entry of checkpoint.OwnFiles
	Running   // exists only while a broker runs
	Leftover  // a temporary file, or one that awaits deletion
)

var fixedNames = map[string]Kind{
	checkpoint.LeaderEpochs:          EpochCheckpoint,
	checkpoint.PartitionMetadataFile: PartitionMetadata,
	checkpoint.MetaPropertyFile:      MetaProperties,
	checkpoint.CleanShutdown:         CleanShutdown,
	checkpoint.QuorumState:           QuorumState,
	checkpoint.BootstrapSnapshot:     KRaftSnapshot,
	checkpoint.CleanState:            CleanState,
	checkpoint.LeftAlone:             LeftAlone,
	checkpoint.LockFile:              Running,
}

// leftovers maps the suffixes of temporary files to their explanations.
var leftovers = map[string]string{
	segment.SwapSuffix:        "output of compaction that was about to replace the old segments; the next startup completes or rolls back the swap",
	segment.CleanedSuffix:     "unfinished output of compaction; the next startup removes it",
	segment.DeletedSuffix:     "scheduled for deletion; the next startup removes it",
	".tmp":                    "a crash interrupted a write; the next write of the file replaces it",
	checkpoint.PartSuffix:     "an unfinished snapshot; the next startup removes it",
	checkpoint.ReceivedSuffix: "a snapshot from the leader that was about to replace the metadata log; the next startup completes the replacement",
}

// LeftoverReason explains a temporary file by the suffix of its name.
func LeftoverReason(path string) string { return leftovers[filepath.Ext(path)] }

// Classify determines the kind of a file from its name. base is the offset in the name, or 0.
func Classify(path string) (kind Kind, base int64) {
	name := filepath.Base(path)
	if kind, ok := fixedNames[name]; ok {
		return kind, 0
	}
	switch own, ok := checkpoint.OwnFileNamed(name); {
	case own.Role == checkpoint.Temporary:
		return Running, 0
	case ok:
		return OwnFile, 0
	}
	if _, ok := leftovers[filepath.Ext(name)]; ok {
		return Leftover, 0
	}
	if base, kind, suffix, ok := segment.ParseName(name); ok && suffix == "" {
		return map[segment.Kind]Kind{
			segment.LogFile: LogFile, segment.IndexFile: OffsetIndexFile,
			segment.TimeIndexFile: TimeIndexFile, segment.TxnIndexFile: TxnIndexFile,
		}[kind], base
	}
	if strings.HasSuffix(name, offsetsSuffix) {
		return OffsetCheckpoint, 0
	}
	if base, ok := checkpoint.ParseProducersName(name); ok {
		return ProducerSnapshot, base
	}
	if end, _, ok := checkpoint.ParseSnapshotName(name); ok {
		return KRaftSnapshot, end
	}
	return OtherFile, 0
}

// inactiveDirs maps the suffixes of directories that are not live partitions to their explanations.
var inactiveDirs = map[string]string{
	checkpoint.DeleteDirSuffix: "partition of a deleted topic, or a removed replica; the broker deletes the directory",
	checkpoint.StrayDirSuffix:  "stray partition, or records that were set aside; the broker does not serve them (see gregor set-aside list)",
	checkpoint.FutureDirSuffix: "future log of a partition that is moving here from another log directory",
}

// ParseDir returns the partition in the name of a directory. inactive explains a -delete, -stray or -future directory,
// and is empty for a live one. ok is false if the name is not that of a partition.
func ParseDir(path string) (p topic.Partition, inactive string, ok bool) {
	name := filepath.Base(path)
	for suffix, why := range inactiveDirs {
		if rest, found := strings.CutSuffix(name, suffix); found {
			if partition, _, hasID := strings.CutLast(rest, "."); hasID && partition != "" {
				name, inactive = partition, why
			}
		}
	}
	p, err := topic.ParsePartition(name)
	return p, inactive, err == nil && topic.ValidateName(p.Topic) == nil
}

// IsPartitionDir reports whether a directory is a partition, as opposed to a log directory: it contains a segment, or
// has a partition's name and no subdirectories. A directory with meta.properties never is.
func IsPartitionDir(path string, entries []fs.DirEntry) bool {
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == checkpoint.MetaPropertyFile }) {
		return false
	}
	for _, e := range entries {
		if kind, _ := Classify(e.Name()); !e.IsDir() && kind == LogFile {
			return true
		}
	}
	_, _, ok := ParseDir(path)
	return ok && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.IsDir() })
}

// Sorted returns the entries with files first, followed by partitions in the order of topic and number.
func Sorted(entries []fs.DirEntry) []fs.DirEntry {
	return slices.SortedStableFunc(slices.Values(entries), func(a, b fs.DirEntry) int {
		if a.IsDir() != b.IsDir() {
			if a.IsDir() {
				return 1
			}
			return -1
		}
		p, _, _ := ParseDir(a.Name())
		q, _, _ := ParseDir(b.Name())
		return cmp.Or(p.Compare(q), strings.Compare(a.Name(), b.Name()))
	})
}
