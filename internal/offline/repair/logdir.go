package repair

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// An offsetTable is the content of an offset checkpoint.
type offsetTable = map[topic.Partition]int64

var checkpointNames = []string{checkpoint.RecoveryPoints, checkpoint.HighWatermarks, checkpoint.LogStartOffsets, checkpoint.CleanerOffsets}

// A logDir holds what the files at the top of a log directory said before the repair.
type logDir struct {
	path string
	meta checkpoint.MetaProperties // NodeID is checkpoint.NoNode if the file is missing or corrupt

	clean           bool
	brokerEpoch     int64
	epochsShowStart bool                                // see recovery.Options
	sizes           map[topic.Partition]map[int64]int64 // of the .log files at gregor's clean shutdown

	stored     map[string]offsetTable // the readable entries of the checkpoints, by file name
	effective  map[string]offsetTable // the same after the corrections that gregor applies at startup
	startsLost bool                   // the log start offsets are missing or corrupt, and gregor has no copy

	// The other fields are not set for a source.
	image      *metadata.Image          // nil if no metadata log could be replayed
	node       []*logDir                // the directories of the same broker, including this one
	findings   findings                 // about the directory's own files
	partitions []*partition             // without the metadata log
	listed     map[topic.Partition]bool // those that have a directory
}

func readLogDir(fsys vfs.FS, path string) (*logDir, error) {
	d := &logDir{path: path, stored: map[string]offsetTable{}, effective: map[string]offsetTable{}}
	var err error
	if d.meta, err = checkpoint.ReadMetaProperties(fsys, d.file(checkpoint.MetaPropertyFile)); err != nil {
		d.meta = checkpoint.MetaProperties{NodeID: checkpoint.NoNode}
	}
	if readFailure(err) != nil {
		return nil, err
	}
	d.clean, d.brokerEpoch, err = checkpoint.ReadCleanShutdown(fsys, d.file(checkpoint.CleanShutdown))
	if err != nil {
		return nil, err
	}
	return d, errors.Join(d.readCleanState(fsys), d.readCheckpoints(fsys))
}

// readFailure returns nil for a file that is missing or corrupt, and otherwise err.
func readFailure(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, checkpoint.ErrCorrupt) {
		return nil
	}
	return err
}

func (d *logDir) file(name string) string { return filepath.Join(d.path, name) }

func (d *logDir) readCleanState(fsys vfs.FS) error {
	data, err := files.Read(fsys, d.file(checkpoint.CleanState))
	d.epochsShowStart = d.clean || err == nil && len(data) == 0
	if err != nil || !d.clean || !files.ValidCleanState(data) {
		return readFailure(err)
	}
	marker, err := fsys.Stat(d.file(checkpoint.CleanShutdown))
	if err == nil {
		d.sizes = files.LogSizes(data, marker.ModTime())
	}
	return err
}

func (d *logDir) readCheckpoints(fsys vfs.FS) error {
	for _, name := range checkpointNames {
		entries, err := checkpoint.ReadOffsets(fsys, d.file(name))
		if readFailure(err) != nil {
			return err
		}
		d.stored[name], d.effective[name] = entries, maps.Clone(entries)
		if name == checkpoint.LogStartOffsets {
			info, statErr := fsys.Stat(d.file(name))
			d.startsLost = (!checkpoint.HasAllEntries(err) || statErr != nil || info.Size() == 0) && !exists(fsys, d.file(checkpoint.LogStarts))
		}
	}
	starts, err := files.LogStarts(fsys, d.path)
	if readFailure(err) != nil {
		return err
	}
	d.effective[checkpoint.LogStartOffsets] = starts
	limits, err := checkpoint.ReadTruncations(fsys, d.file(checkpoint.Truncations))
	if !d.clean {
		for _, name := range []string{checkpoint.RecoveryPoints, checkpoint.HighWatermarks, checkpoint.LogStartOffsets} {
			checkpoint.ApplyTruncations(d.effective[name], limits)
		}
	}
	return err
}

// offset returns a partition's entry in a checkpoint, or 0.
func (d *logDir) offset(name string, p topic.Partition) int64 { return max(d.effective[name][p], 0) }

// recordedEnd returns the highest offset that the checkpoints have for a partition.
func (d *logDir) recordedEnd(p topic.Partition) int64 {
	return max(d.offset(checkpoint.RecoveryPoints, p), d.offset(checkpoint.HighWatermarks, p))
}

// isCheckpointed reports whether the checkpoints show that a partition has existed in the directory.
func (d *logDir) isCheckpointed(p topic.Partition) bool {
	_, hasPoint := d.stored[checkpoint.RecoveryPoints][p]
	_, hasMark := d.stored[checkpoint.HighWatermarks][p]
	return hasPoint || hasMark
}

// logOptions returns the options with which a broker would load a partition. The log has its own descriptor cache.
func (d *logDir) logOptions(p topic.Partition, config commitlog.Config) commitlog.Options {
	start, startKnown := d.effective[checkpoint.LogStartOffsets][p]
	o := commitlog.Options{
		Dir: d.file(p.String()), Partition: p, Config: config, Clean: d.clean, SizesAtShutdown: d.sizes[p],
		RecoveryPoint: d.offset(checkpoint.RecoveryPoints, p), HighWatermark: d.offset(checkpoint.HighWatermarks, p),
		LogStartOffset: max(start, 0), LogStartKnown: startKnown && start >= 0,
		Disk: &commitlog.Disk{Caches: segment.NewCaches()},
	}
	o.Disk.EpochsShowStart.Store(d.epochsShowStart)
	return o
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
