package checkpoint

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// ReadOffsets reads an offset checkpoint: recovery points, log start offsets, high watermarks or cleaner offsets. A
// missing file has no entries. The offsets are not validated, so the caller must clamp them. After a *CorruptError it
// still returns the entries of all valid lines, with the lower offset for a partition that is listed twice.
func ReadOffsets(fsys vfs.FS, path string) (map[topic.Partition]int64, error) {
	offsets := make(map[topic.Partition]int64)
	err := readTable(fsys, path, 3, func(fields [][]byte) error {
		partition, err := strconv.ParseInt(string(fields[1]), 10, 32)
		if err != nil {
			return err
		}
		if partition < 0 {
			return fmt.Errorf("negative partition number %d", partition)
		}
		offset, err := strconv.ParseInt(string(fields[2]), 10, 64)
		if err != nil {
			return err
		}
		p := topic.Partition{Topic: string(fields[0]), Partition: int32(partition)}
		if had, ok := offsets[p]; ok {
			offsets[p] = min(had, offset) // the lower offset skips no recovery and hides no records
			return fmt.Errorf("%v is listed twice, with %d and %d", p, had, offset)
		}
		offsets[p] = offset
		return nil
	})
	return offsets, err
}

// WriteOffsets replaces the file. It sorts the entries by partition.
func WriteOffsets(fsys vfs.FS, path string, offsets map[topic.Partition]int64) error {
	b := appendTableHeader(make([]byte, 0, 16+32*len(offsets)), len(offsets))
	type entry struct {
		topic.Partition
		offset int64
	}
	entries := make([]entry, 0, len(offsets))
	for p, offset := range offsets {
		entries = append(entries, entry{p, offset})
	}
	slices.SortFunc(entries, func(a, b entry) int { return a.Compare(b.Partition) })
	for _, e := range entries {
		b = append(append(b, e.Topic...), ' ')
		b = append(strconv.AppendInt(b, int64(e.Partition.Partition), 10), ' ')
		b = append(strconv.AppendInt(b, e.offset, 10), '\n')
	}
	return vfs.WriteFileAtomic(fsys, path, b)
}
