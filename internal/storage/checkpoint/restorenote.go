package checkpoint

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/gregor-kafka/gregor/vfs"
)

// A RestoreNote tells a node about the restore that has written its log directory.
type RestoreNote struct {
	Complete bool `json:"complete"`
	// Source is the location of the source, unless the cluster has taken it over.
	Source string `json:"source,omitempty"`
	Tier   string `json:"tier,omitempty"` // URL of the cluster's tier
}

// WriteRestoreNote durably replaces the note of a log directory.
func WriteRestoreNote(fsys vfs.FS, dir string, n RestoreNote) error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, Restore), append(text, '\n'))
}

// ReadRestoreNote returns nil if the directory has no note.
func ReadRestoreNote(fsys vfs.FS, dir string) (*RestoreNote, error) {
	path, n := filepath.Join(dir, Restore), new(RestoreNote)
	if _, err := fsys.Stat(path); err != nil {
		return nil, nil // a directory that cannot be read is reported when it is opened
	}
	text, err := vfs.ReadFile(fsys, path, 1<<16)
	if err == nil {
		err = json.Unmarshal(text, n)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is corrupt or unreadable: %w; delete it if the restore has completed and the node has the right tier", path, err)
	}
	return n, nil
}

// CheckRestored rejects a log directory whose restore was interrupted, and a tier from which the directory was restored
// without taking it over. tier is the location of the node's tier, or "" if it has none or that is unknown.
func CheckRestored(fsys vfs.FS, dir, tier string) error {
	switch n, err := ReadRestoreNote(fsys, dir); {
	case n == nil:
		return err
	case !n.Complete:
		return fmt.Errorf("the restore of %s is still running or was interrupted; wait for it, or run gregor backup restore or gregor tier restore again", dir)
	case tier != "" && n.Source == tier:
		return fmt.Errorf("the configured tier is %s, from which %s was restored without --take-over; this cluster's tier is %s", tier, dir, n.Tier)
	}
	return nil
}
