package checkpoint

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// The LogStarts file is a checksummed copy of log-start-offset-checkpoint, which has no checksum but is the only record
// of what DeleteRecords has removed. Every line ends with its CRC-32C.
//
//	0 1 0a1b2c3d                                    version, count of the entries written with the header
//	orders 0 157 z6G1uhKLwF0ZNsuyl48zMA 4 5f1c09aa  topic, partition, log start offset, topic ID, leader epoch
//	orders 0 200 z6G1uhKLwF0ZNsuyl48zMA 4 77e0b1c2  appended later; the last line of a partition wins
//
// It is replaced just before Kafka's file, and each change in between is appended. So Kafka's file is never newer,
// unless another program has run on the directory.

const (
	logStartsHeader = "0 %d"
	logStartFormat  = "%s %d %d %s %d"
)

// A LogStart is an entry of the LogStarts file.
type LogStart struct {
	Offset  int64
	TopicID uuid.UUID
	// LeaderEpoch is the log's latest leader epoch, or -1 if its leader epochs did not reach back to Offset.
	LeaderEpoch int32
}

func (s LogStart) append(b []byte, p topic.Partition) []byte {
	return appendChecksummed(b, logStartFormat, p.Topic, p.Partition, s.Offset, s.TopicID, s.LeaderEpoch)
}

// A LogStartTable is the content of the LogStarts file.
type LogStartTable struct {
	Entries map[topic.Partition]LogStart // nil: the file is missing
	// Complete is true if the file is intact, so that a partition without an entry starts at its first segment.
	Complete bool
	Appended bool // there are bytes after the entries that the header counts
}

// ReadLogStarts reads the LogStarts file. After a *CorruptError it still returns the intact entries. It ignores
// appended lines with a wrong checksum, because a crash may tear them.
func ReadLogStarts(fsys vfs.FS, path string) (t LogStartTable, err error) {
	data, err := vfs.ReadFile(fsys, path, tableSizeMax)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	}
	if err != nil {
		return t, err
	}
	t.Entries = make(map[topic.Partition]LogStart)
	count, lines := 0, 0
	for line := range bytes.Lines(data) {
		var corrupt error
		lines++
		if lines == 1 {
			corrupt = scanChecksummed(line, logStartsHeader, &count)
		} else {
			corrupt = t.add(line)
		}
		if corrupt != nil && err == nil && lines <= 1+count {
			err = &CorruptError{Path: path, Line: lines, Err: corrupt}
		}
	}
	if err == nil && lines < 1+count {
		err = &CorruptError{Path: path, Err: fmt.Errorf("%d lines, want %d", lines, 1+count)}
	}
	t.Complete, t.Appended = err == nil, lines > 1+count
	return t, err
}

func (t *LogStartTable) add(line []byte) (err error) {
	var p topic.Partition
	var s LogStart
	var id string
	if err := scanChecksummed(line, logStartFormat, &p.Topic, &p.Partition, &s.Offset, &id, &s.LeaderEpoch); err != nil {
		return err
	}
	if s.TopicID, err = uuid.Parse(id); err == nil {
		t.Entries[p] = s
	}
	return err
}

// WriteLogStarts replaces the LogStarts file and returns its size.
func WriteLogStarts(fsys vfs.FS, path string, entries map[topic.Partition]LogStart) (int64, error) {
	b := appendChecksummed(nil, logStartsHeader, len(entries))
	for _, p := range slices.SortedFunc(maps.Keys(entries), topic.Partition.Compare) {
		b = entries[p].append(b, p)
	}
	return int64(len(b)), vfs.WriteFileAtomic(fsys, path, b)
}

// AppendLogStart writes an entry at position, which is the size of the file, and returns the new size. It does
// not sync.
func AppendLogStart(fsys vfs.FS, path string, position int64, p topic.Partition, s LogStart) (int64, error) {
	line := s.append(nil, p)
	if err := writeAt(fsys, path, line, position); err != nil {
		return position, err
	}
	return position + int64(len(line)), nil
}

// A FoundLog holds what the other files of a log directory record about one log.
type FoundLog struct {
	Partition     topic.Partition
	Dir           string
	TopicID       uuid.UUID // zero if unknown
	LogStart      int64     // from Kafka's checkpoint; 0 without an entry
	RecoveryPoint int64     // from Kafka's checkpoint; 0 without an entry
	Clean         bool      // the directory has a clean shutdown marker
	Tiered        bool      // the log may start below its first segment
}

// Resolve returns the log start offset of a log. If the two files disagree, Kafka's file is corrupt or lags, or
// else Kafka has run on the directory and changed the log start. The log's leader epochs decide, because every
// broker truncates them at the log start.
func (t LogStartTable) Resolve(fsys vfs.FS, l FoundLog) (int64, error) {
	own, listed := t.Entries[l.Partition]
	otherTopic := own.TopicID != l.TopicID && !own.TopicID.IsZero() && !l.TopicID.IsZero()
	if own.Offset == l.LogStart || !listed && !t.Complete || otherTopic {
		return l.LogStart, nil
	}
	base, err := FirstSegment(fsys, l.Dir)
	if l.Tiered {
		base = 0
	}
	// After a crash, an offset below the first segment matters too, because the segment that contains it may be missing.
	lags := !l.Clean && l.LogStart < own.Offset
	if err != nil || max(own.Offset, l.LogStart) <= base && !lags {
		return l.LogStart, err
	}
	epochs, err := ReadEpochs(fsys, filepath.Join(l.Dir, LeaderEpochs))
	if err != nil && !errors.Is(err, ErrCorrupt) {
		return l.LogStart, err
	}
	if l.LogStart > own.Offset {
		if len(epochs) > 0 && epochs[0].StartOffset <= max(own.Offset, base) {
			return own.Offset, nil // no broker has raised it
		}
		return l.LogStart, nil
	}
	hadEpochs := own.LeaderEpoch >= 0
	rewritten := func(e EpochEntry) bool { return e.Epoch > own.LeaderEpoch && e.StartOffset < own.Offset }
	switch {
	case hadEpochs && slices.ContainsFunc(epochs, rewritten), l.Clean && l.RecoveryPoint > 0 && l.RecoveryPoint < own.Offset:
		return l.LogStart, nil // Kafka has truncated the log below the old start
	case hadEpochs && l.Clean && len(epochs) > 0 && epochs[0].StartOffset > max(own.Offset, base):
		return epochs[0].StartOffset, nil // Kafka has raised it, and its checkpoint was lost afterwards
	}
	return own.Offset, nil
}
