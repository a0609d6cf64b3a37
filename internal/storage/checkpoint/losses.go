package checkpoint

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/vfs"
)

// A Loss is a range of offsets [First, End) whose records existed but whose bytes are missing from the log.
type Loss struct{ First, End int64 }

// A LossTable is the content of a Losses file. The ranges of each list are ascending and disjoint.
type LossTable struct {
	Lost     []Loss // the records had been synced
	Unsynced []Loss // a power loss has taken the records before they were synced
	Skipped  []Loss // likewise, and the replica has continued after them as the leader

	// Reserved has offsets beyond the log end that may have been assigned to records which have left no trace.
	Reserved []Loss

	// Unclassified is true for a file of version 0, which lists all ranges as Lost.
	Unclassified bool
}

// A line of a Losses file is "FIRST END", followed by a word unless the range is in Lost.
const (
	lossesVersion = "1"
	unsyncedWord  = "unsynced"
	skippedWord   = "skipped"
	reservedWord  = "reserved"
)

// ReadLossTable reads a Losses file. A missing file has no entries.
func ReadLossTable(fsys vfs.FS, path string) (t LossTable, _ error) {
	data, err := vfs.ReadFile(fsys, path, tableSizeMax)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	}
	if err != nil {
		return t, err
	}
	classified := bytes.HasPrefix(data, []byte(lossesVersion))
	if classified {
		data[0] = '0' // the rest of the header is that of Kafka's checkpoints
	}
	corrupt := parseTable(data, anyFieldCount, t.add)
	if corrupt == nil {
		t.Unclassified = !classified
		return t, nil
	}
	corrupt.Path = path
	if !HasAllEntries(corrupt) {
		t = LossTable{}
	}
	return t, corrupt
}

func (t *LossTable) add(fields [][]byte) error {
	list := &t.Lost
	switch {
	case len(fields) == 3 && string(fields[2]) == unsyncedWord:
		list = &t.Unsynced
	case len(fields) == 3 && string(fields[2]) == skippedWord:
		list = &t.Skipped
	case len(fields) == 3 && string(fields[2]) == reservedWord:
		list = &t.Reserved
	case len(fields) != 2:
		return fmt.Errorf("%d fields, want 2", len(fields))
	}
	first, err := strconv.ParseInt(string(fields[0]), 10, 64)
	if err != nil {
		return err
	}
	end, err := strconv.ParseInt(string(fields[1]), 10, 64)
	if err != nil {
		return err
	}
	if least := endOf(*list); first < least || end <= first {
		return fmt.Errorf("offset range [%d,%d) is empty or starts before offset %d", first, end, least)
	}
	*list = append(*list, Loss{first, end})
	return nil
}

func endOf(list []Loss) int64 {
	if len(list) == 0 {
		return 0
	}
	return list[len(list)-1].End
}

// All returns the ranges that are known to have had records.
func (t LossTable) All() []Loss { return slices.Concat(t.Lost, t.Unsynced, t.Skipped) }

// Len returns the number of entries.
func (t LossTable) Len() int { return len(t.Lost) + len(t.Unsynced) + len(t.Skipped) + len(t.Reserved) }

// Equal reports whether two tables have the same content.
func (t LossTable) Equal(o LossTable) bool { return bytes.Equal(t.encode(), o.encode()) }

// Write replaces the file.
func (t LossTable) Write(fsys vfs.FS, path string) error {
	return vfs.WriteFileAtomic(fsys, path, t.encode())
}

func (t LossTable) encode() []byte {
	b := appendTableHeader(nil, t.Len())
	if !t.Unclassified {
		copy(b, lossesVersion)
	}
	for _, l := range t.Lost {
		b = fmt.Appendf(b, "%d %d\n", l.First, l.End)
	}
	for _, l := range t.Unsynced {
		b = fmt.Appendf(b, "%d %d %s\n", l.First, l.End, unsyncedWord)
	}
	for _, l := range t.Skipped {
		b = fmt.Appendf(b, "%d %d %s\n", l.First, l.End, skippedWord)
	}
	for _, l := range t.Reserved {
		b = fmt.Appendf(b, "%d %d %s\n", l.First, l.End, reservedWord)
	}
	return b
}

// ReadLosses returns LossTable.Lost.
func ReadLosses(fsys vfs.FS, path string) ([]Loss, error) {
	t, err := ReadLossTable(fsys, path)
	return t.Lost, err
}

// WriteLosses replaces the file with one that has only LossTable.Lost.
func WriteLosses(fsys vfs.FS, path string, list []Loss) error {
	return LossTable{Lost: list}.Write(fsys, path)
}

// Without subtracts one range of offsets from a list of ranges.
func Without(list []Loss, away Loss) (left []Loss) {
	for _, l := range list {
		before := Loss{First: l.First, End: min(l.End, away.First)}
		after := Loss{First: max(l.First, away.End), End: l.End}
		for _, part := range []Loss{before, after} {
			if part.First < part.End {
				left = append(left, part)
			}
		}
	}
	return left
}
