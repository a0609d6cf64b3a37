package files

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// LogStarts returns the log start offsets that a broker would use in a log directory: those of Kafka's checkpoint,
// corrected by gregor-log-starts. It ignores corrupt lines.
func LogStarts(fsys vfs.FS, dir string) (map[topic.Partition]int64, error) {
	listed, err := checkpoint.ReadOffsets(fsys, filepath.Join(dir, checkpoint.LogStartOffsets))
	table, tableErr := checkpoint.ReadLogStarts(fsys, filepath.Join(dir, checkpoint.LogStarts))
	if err := errors.Join(unlessCorrupt(err), unlessCorrupt(tableErr)); err != nil || table.Entries == nil {
		return listed, err
	}
	points, err := checkpoint.ReadOffsets(fsys, filepath.Join(dir, checkpoint.RecoveryPoints))
	if err := unlessCorrupt(err); err != nil {
		return nil, err
	}
	_, err = fsys.Stat(filepath.Join(dir, checkpoint.CleanShutdown))
	clean := err == nil
	starts := maps.Clone(listed)
	for p := range table.Entries {
		starts[p] = listed[p]
	}
	for p := range starts {
		if listed[p] == table.Entries[p].Offset {
			continue
		}
		l := checkpoint.FoundLog{Partition: p, Dir: filepath.Join(dir, p.String()), LogStart: listed[p], RecoveryPoint: points[p], Clean: clean}
		if meta, err := checkpoint.ReadPartitionMetadata(fsys, filepath.Join(l.Dir, checkpoint.PartitionMetadataFile)); err == nil {
			l.TopicID = meta.TopicID
		}
		if starts[p], err = table.Resolve(fsys, l); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if _, ok := listed[p]; !ok && starts[p] == 0 {
			delete(starts, p)
		}
	}
	return starts, nil
}

func unlessCorrupt(err error) error {
	if errors.Is(err, checkpoint.ErrCorrupt) {
		return nil
	}
	return err
}
