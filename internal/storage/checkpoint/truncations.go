package checkpoint

import (
	"bytes"
	"errors"
	"io/fs"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// The file Truncations exists for a few seconds while many logs of a directory are truncated. A line limits the
// entries of one partition in the three offset checkpoints, so that these need not be rewritten for each log.
//
//	orders 0 4711 5f1c09aa      topic, partition, offset, CRC-32C of the line

const truncationFormat = "%s %d %d"

// AppendTruncation writes a line at position, which is the size of the file, and returns the new size. It does
// not sync.
func AppendTruncation(fsys vfs.FS, path string, position int64, p topic.Partition, offset int64) (int64, error) {
	line := appendChecksummed(nil, truncationFormat, p.Topic, p.Partition, offset)
	if err := writeAt(fsys, path, line, position); err != nil {
		return position, err
	}
	return position + int64(len(line)), nil
}

// ReadTruncations returns the lowest offset of each partition, or nil if the file is missing. It skips lines with
// a wrong checksum: a crash may tear the last one, before its truncation has begun.
func ReadTruncations(fsys vfs.FS, path string) (map[topic.Partition]int64, error) {
	data, err := vfs.ReadFile(fsys, path, tableSizeMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	limits := make(map[topic.Partition]int64)
	for line := range bytes.Lines(data) {
		var p topic.Partition
		var offset int64
		if scanChecksummed(line, truncationFormat, &p.Topic, &p.Partition, &offset) != nil {
			continue
		}
		if before, ok := limits[p]; !ok || offset < before {
			limits[p] = offset
		}
	}
	return limits, nil
}

// ApplyTruncations lowers the entries of an offset checkpoint to the limits.
func ApplyTruncations(entries, limits map[topic.Partition]int64) {
	for p, limit := range limits {
		if entries[p] > limit {
			entries[p] = limit
		}
	}
}
