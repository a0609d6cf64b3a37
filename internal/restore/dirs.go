package restore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/vfs"
)

// NoteFile is the file in a restored log directory that holds its note.
const NoteFile = "gregor-restore"

// A note tells a node about the restore that has written its log directory.
type note struct {
	Complete bool `json:"complete"`
	// Source is the location of the source, unless the cluster has taken it over.
	Source string `json:"source,omitempty"`
	Tier   string `json:"tier,omitempty"` // URL of the cluster's tier
}

func writeNote(fsys vfs.FS, dir string, n note) error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, NoteFile), append(text, '\n'))
}

// readNote returns nil if the directory has no note.
func readNote(fsys vfs.FS, dir string) (*note, error) {
	path, n := filepath.Join(dir, NoteFile), new(note)
	text, err := vfs.ReadFile(fsys, path, 1<<16)
	if err != nil {
		return nil, nil // a directory that cannot be read is reported when it is opened
	}
	if err := json.Unmarshal(text, n); err != nil {
		return nil, fmt.Errorf("%s is corrupt: %w; delete it if the restore has completed and the node has the right tier", path, err)
	}
	return n, nil
}

// CheckDir rejects the startup on a log directory whose restore was interrupted, and the startup with a tier from which
// the directory was restored without taking it over. tier is nil without tiered storage.
func CheckDir(fsys vfs.FS, dir string, tier *config.Tier) error {
	switch n, err := readNote(fsys, dir); {
	case n == nil:
		return err
	case !n.Complete:
		return fmt.Errorf("the restore of %s was interrupted; run gregor tier restore again", dir)
	case tier != nil && n.Source == location(tier):
		return fmt.Errorf("%s names %s, from which %s was restored without --take-over; this cluster's tier is %s", tier.Key, tier.URL, dir, n.Tier)
	}
	return nil
}

// entries lists a directory without the files that do not count as data.
func entries(fsys vfs.FS, dir string) ([]fs.DirEntry, error) {
	list, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(list, func(e fs.DirEntry) bool {
		return e.Name() == "lost+found" || e.Name() == NoteFile || e.Name() == NoteFile+".tmp"
	}), err
}

// checkEmpty returns an error unless dir holds nothing but the files of an interrupted restore. No node can have used
// those, because of CheckDir.
func checkEmpty(fsys vfs.FS, dir string) error {
	if dir == "" {
		return nil // a dry run
	}
	list, err := entries(fsys, dir)
	if err != nil || len(list) == 0 {
		return err
	}
	occupied := fmt.Errorf("%s is not empty; a restore never overwrites data, so choose a new directory", dir)
	if n, _ := readNote(fsys, dir); n == nil || n.Complete {
		return occupied
	}
	for _, e := range list {
		if n, _ := readNote(fsys, filepath.Join(dir, e.Name())); n != nil && n.Complete {
			return occupied
		}
	}
	return nil
}

// prepareDir marks a directory as incomplete, and removes what an interrupted restore has left in it.
func prepareDir(fsys vfs.FS, dir string) error {
	if err := checkEmpty(fsys, dir); err != nil {
		return err
	}
	if err := vfs.MkdirAll(fsys, dir, 0o755); err != nil {
		return err
	}
	if err := writeNote(fsys, dir, note{}); err != nil {
		return err
	}
	list, err := entries(fsys, dir)
	for _, e := range list {
		err = errors.Join(err, vfs.RemoveAll(fsys, filepath.Join(dir, e.Name())))
	}
	return err
}
