package repair

import (
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// A logDir holds what the files at the top of a log directory said before the repair.
type logDir struct {
	*startup.Dir
	meta checkpoint.MetaProperties // NodeID is checkpoint.NoNode if the file is missing or corrupt

	// The other fields are not set for a source.
	image      *metadata.Image          // nil if no metadata log could be replayed
	node       []*logDir                // the directories of the same broker, including this one
	findings   findings                 // about the directory's own files
	partitions []*partition             // without the metadata log
	listed     map[topic.Partition]bool // those that have a directory
}

func readLogDir(fsys vfs.FS, path string) (*logDir, error) {
	meta, err := checkpoint.ReadMetaProperties(fsys, filepath.Join(path, checkpoint.MetaPropertyFile))
	if err != nil {
		meta = checkpoint.MetaProperties{NodeID: checkpoint.NoNode}
	}
	if readFailure(err) != nil {
		return nil, err
	}
	dir, err := startup.Read(fsys, path)
	return &logDir{Dir: dir, meta: meta}, err
}

func readFailure(err error) error { return startup.ReadFailure(err) }

// recordedEnd returns the highest offset that the checkpoints have for a partition.
func (d *logDir) recordedEnd(p topic.Partition) int64 {
	return max(d.Offset(checkpoint.RecoveryPoints, p), d.Offset(checkpoint.HighWatermarks, p))
}

// isCheckpointed reports whether the checkpoints show that a partition has existed in the directory.
func (d *logDir) isCheckpointed(p topic.Partition) bool {
	_, hasPoint := d.Stored[checkpoint.RecoveryPoints][p]
	_, hasMark := d.Stored[checkpoint.HighWatermarks][p]
	return hasPoint || hasMark
}

// findings are those of package check about some files.
type findings []check.Finding

// isCorrupt reports whether a file has a finding of severity Damage.
func (list findings) isCorrupt(path string) bool {
	for _, f := range list {
		if f.File == path && f.Severity == check.Damage {
			return true
		}
	}
	return false
}

// corruptFiles returns the first finding of severity Damage for each file.
func (list findings) corruptFiles() (first findings) {
	for _, f := range list {
		if f.Severity == check.Damage && (len(first) == 0 || first[len(first)-1].File != f.File) {
			first = append(first, f)
		}
	}
	return first
}
