package discard

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// NoteFile is the name of the Note in a directory that is set aside.
const NoteFile = checkpoint.SetAsideNote

const noteBytesMax = 64 << 10

// A Note says what a directory holds and why it was set aside.
type Note struct {
	Topic     string    `json:"topic"` // in full; the name of the directory may have a shortened one
	Partition int32     `json:"partition"`
	Reason    Reason    `json:"reason"`
	Detail    string    `json:"detail"` // for the operator
	Time      time.Time `json:"time"`

	// Start and End are the offsets [Start, End) that were set aside. Both are zero if the log was not opened.
	Start int64 `json:"start"`
	End   int64 `json:"end"`

	// Lost means that the replica had lost committed records that its leader lacks too, or that the directory's journal is
	// lost. The note reports that, even without records.
	Lost bool `json:"lost,omitempty"`

	// Expires means that the data was set aside by a release that removes it together with the records of its topic.
	Expires bool `json:"expires,omitempty"`

	// Renamed means that the directory was the replica itself. Otherwise the replica has stayed in its place.
	Renamed bool `json:"renamed"`
}

// ID returns the partition that the data belongs to.
func (n *Note) ID() topic.Partition { return topic.Partition{Topic: n.Topic, Partition: n.Partition} }

// MayExpire reports whether the topic's retention may remove the data. Release 0.4 promised to keep it, and its notes look like those
// of 0.5, except that 0.5 has two more reasons.
func (n *Note) MayExpire() bool {
	return n.Expires || n.Reason == Unsynced || n.Reason == SourceDeleted
}

// Write stores the note durably in a directory.
func (n *Note) Write(fsys vfs.FS, dir string) error {
	data, err := json.MarshalIndent(n, "", "  ")
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, NoteFile), append(data, '\n'))
}

// ReadNote returns the note of a -stray directory whose name shows the partition p. If the note is missing or cannot be
// read, it returns one that says so.
func ReadNote(fsys vfs.FS, dir string, p topic.Partition) Note {
	var n Note
	data, err := vfs.ReadFile(fsys, filepath.Join(dir, NoteFile), noteBytesMax)
	if err == nil {
		err = json.Unmarshal(data, &n)
	}
	if err == nil {
		err = topic.ValidateName(n.Topic)
	}
	named := reasonInName(dir)
	stale := err == nil && n.Reason != named // the directory had been set aside before, and was put back
	switch {
	case named != Unrecorded && (stale || errors.Is(err, fs.ErrNotExist)):
		return Note{Topic: p.Topic, Partition: p.Partition, Reason: named, Detail: "no details are stored; the disk may have been full", Renamed: true}
	case errors.Is(err, fs.ErrNotExist):
		return Note{Topic: p.Topic, Partition: p.Partition, Reason: Unrecorded, Detail: "the directory has no record of why it was renamed", Renamed: true}
	case err != nil:
		return Note{Topic: p.Topic, Partition: p.Partition, Reason: Unmatched, Detail: fmt.Sprintf("cannot read %s: %v", NoteFile, err)}
	}
	return n
}
