package checkpoint

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	deletedNoteVersion  = 1
	deletedNoteBytesMax = 16 << 20
)

// A DeletedNote is the content of gregor-deleted: one line of JSON with a checksum. It describes the closed log of a deleted
// topic, and replaces its entries in the checkpoint files, because another topic may take its name.
type DeletedNote struct {
	Version int `json:"version"`
	// Dir is the name of the -delete directory. A note in a directory with another name is left over, and has no meaning.
	Dir string `json:"dir"`

	Topic     string    `json:"topic"`
	TopicID   uuid.UUID `json:"topicId"`
	Partition int32     `json:"partition"`

	ClosedIn int32 `json:"closedIn"` // the leader epoch in which the replica was running with an intact log, or -1
	Clean    bool  `json:"clean"`    // the log was closed without an error
	Size     int64 `json:"size"`     // of its segments

	LogStart       int64 `json:"logStart"`
	LogStartStored bool  `json:"logStartStored"` // the names of the segments do not show LogStart
	HighWatermark  int64 `json:"highWatermark"`
	RecoveryPoint  int64 `json:"recoveryPoint"`
	End            int64 `json:"end"`
	LastEpoch      int32 `json:"lastEpoch"` // of the last record, or -1

	OpenProducers []int64 `json:"openProducers,omitempty"` // the producer IDs that have a transaction without a marker
}

// ReadDeletedNote reads gregor-deleted.
func ReadDeletedNote(fsys vfs.FS, path string) (DeletedNote, error) {
	line, err := vfs.ReadFile(fsys, path, deletedNoteBytesMax)
	if err != nil {
		return DeletedNote{}, err
	}
	var text []byte
	var n DeletedNote
	err = scanChecksummed(line, "%s", &text) // topic names have no spaces
	if err == nil {
		err = json.Unmarshal(text, &n)
	}
	if err == nil && n.Version != deletedNoteVersion {
		err = fmt.Errorf("unknown version %d", n.Version)
	}
	if err != nil {
		return DeletedNote{}, &CorruptError{Path: path, Line: 1, Err: err}
	}
	return n, nil
}

// WriteDeletedNote writes gregor-deleted. The caller must make it durable before the directory gets the name n.Dir.
func WriteDeletedNote(fsys vfs.FS, path string, n DeletedNote) error {
	n.Version = deletedNoteVersion
	text, _ := json.Marshal(n) // its types cannot fail
	f, err := fsys.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, filemode.File)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(appendChecksummed(nil, "%s", text), 0)
	return errors.Join(err, f.Close())
}
