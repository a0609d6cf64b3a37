package checkpoint

import (
	"strconv"

	"github.com/gregor-kafka/gregor/vfs"
)

// An EpochEntry records the first offset of a leader epoch.
type EpochEntry struct {
	Epoch       int32
	StartOffset int64
}

// ReadEpochs returns the entries of a leader-epoch-checkpoint file in file order, which is ascending if Kafka wrote it.
// A missing file has no entries. If HasAllEntries(err) is true, all entries are returned despite the error.
func ReadEpochs(fsys vfs.FS, path string) ([]EpochEntry, error) {
	var entries []EpochEntry
	err := readTable(fsys, path, 2, epochCollector(&entries))
	if !HasAllEntries(err) {
		return nil, err
	}
	return entries, err
}

// ParseEpochs returns the entries in the text of a leader-epoch-checkpoint file, and none if the text is corrupt.
func ParseEpochs(text []byte) ([]EpochEntry, error) {
	var entries []EpochEntry
	if corrupt := parseTable(text, 2, epochCollector(&entries)); corrupt != nil {
		corrupt.Path = "leader-epoch-checkpoint"
		return nil, corrupt
	}
	return entries, nil
}

// epochCollector returns a function that parses the fields of a line and appends the entry.
func epochCollector(entries *[]EpochEntry) func(fields [][]byte) error {
	return func(fields [][]byte) error {
		epoch, err := strconv.ParseInt(string(fields[0]), 10, 32)
		if err != nil {
			return err
		}
		start, err := strconv.ParseInt(string(fields[1]), 10, 64)
		*entries = append(*entries, EpochEntry{int32(epoch), start})
		return err
	}
}

// WriteEpochs replaces the file. The entries must be in ascending order.
func WriteEpochs(fsys vfs.FS, path string, entries []EpochEntry) error {
	return vfs.WriteFileAtomic(fsys, path, EncodeEpochs(entries))
}

// EncodeEpochs returns the text of a leader-epoch-checkpoint file.
func EncodeEpochs(entries []EpochEntry) []byte {
	b := appendTableHeader(make([]byte, 0, 16+16*len(entries)), len(entries))
	for _, e := range entries {
		b = append(strconv.AppendInt(b, int64(e.Epoch), 10), ' ')
		b = append(strconv.AppendInt(b, e.StartOffset, 10), '\n')
	}
	return b
}
