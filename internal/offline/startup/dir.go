package startup

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// Offsets is the content of an offset checkpoint.
type Offsets = map[topic.Partition]int64

// Checkpoints has the names of the offset checkpoints.
var Checkpoints = [...]string{
	checkpoint.RecoveryPoints, checkpoint.HighWatermarks, checkpoint.LogStartOffsets, checkpoint.CleanerOffsets,
}

// A Dir holds what the files at the top of a log directory say about its logs.
type Dir struct {
	Path        string
	Clean       bool // the last shutdown was clean
	BrokerEpoch int64

	Sizes map[topic.Partition]map[int64]int64 // of the .log files at gregor's clean shutdown, by base offset

	Stored     map[string]Offsets // the readable entries of the checkpoints, by file name
	Effective  map[string]Offsets // the same after the corrections that gregor applies at startup
	StartsLost bool               // the log start offsets are missing or corrupt, and gregor has no copy

	marker checkpoint.StartMarker // how the logs were written
}

// Read reads a log directory. Files that are missing or corrupt are no error.
func Read(fsys vfs.FS, path string) (*Dir, error) {
	d := &Dir{Path: path, Stored: map[string]Offsets{}, Effective: map[string]Offsets{}}
	var err error
	d.Clean, d.BrokerEpoch, err = checkpoint.ReadCleanShutdown(fsys, d.File(checkpoint.CleanShutdown))
	if err != nil {
		return nil, err
	}
	return d, errors.Join(d.readCleanState(fsys), d.readCheckpoints(fsys))
}

// ReadFailure returns nil for a file that is missing or corrupt, and otherwise err.
func ReadFailure(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, checkpoint.ErrCorrupt) {
		return nil
	}
	return err
}

// File returns the path of a file in the directory.
func (d *Dir) File(name string) string { return filepath.Join(d.Path, name) }

// Offset returns a partition's entry in a checkpoint, or 0.
func (d *Dir) Offset(name string, p topic.Partition) int64 { return max(d.Effective[name][p], 0) }

func (d *Dir) readCleanState(fsys vfs.FS) error {
	data, err := files.Read(fsys, d.File(checkpoint.CleanState))
	if err == nil {
		d.marker, _ = checkpoint.ParseStartMarker(data)
	}
	if err != nil || !d.Clean {
		return ReadFailure(err)
	}
	marker, err := fsys.Stat(d.File(checkpoint.CleanShutdown))
	if err == nil {
		d.Sizes = logdir.SizesAtShutdown(data, marker.ModTime())
	}
	return ReadFailure(err) // a broker that has just started has removed the marker
}

func (d *Dir) readCheckpoints(fsys vfs.FS) error {
	for _, name := range Checkpoints {
		entries, err := checkpoint.ReadOffsets(fsys, d.File(name))
		if ReadFailure(err) != nil {
			return err
		}
		d.Stored[name] = entries
		d.Effective[name] = maps.Clone(entries)
		if name == checkpoint.LogStartOffsets {
			info, statErr := fsys.Stat(d.File(name))
			_, copyErr := fsys.Stat(d.File(checkpoint.LogStarts))
			unusable := !checkpoint.HasAllEntries(err) || statErr != nil || info.Size() == 0
			d.StartsLost = unusable && copyErr != nil
		}
	}
	starts, err := files.LogStarts(fsys, d.Path)
	if ReadFailure(err) != nil {
		return err
	}
	d.Effective[checkpoint.LogStartOffsets] = starts
	limits, err := checkpoint.ReadTruncations(fsys, d.File(checkpoint.Truncations))
	if !d.Clean {
		for _, name := range []string{checkpoint.RecoveryPoints, checkpoint.HighWatermarks, checkpoint.LogStartOffsets} {
			checkpoint.ApplyTruncations(d.Effective[name], limits)
		}
	}
	return err
}
