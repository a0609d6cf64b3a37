package restore

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// entries lists a directory without the files that do not count as data.
func entries(fsys vfs.FS, dir string) ([]fs.DirEntry, error) {
	list, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(list, func(e fs.DirEntry) bool {
		return e.Name() == "lost+found" || e.Name() == checkpoint.Restore || e.Name() == checkpoint.Restore+".tmp"
	}), err
}

// checkEmpty returns an error unless dir holds nothing but the files of an interrupted restore. No node can have used
// those, because of checkpoint.CheckRestored.
func checkEmpty(fsys vfs.FS, dir string) error {
	if dir == "" {
		return nil // a dry run
	}
	list, err := entries(fsys, dir)
	if err != nil || len(list) == 0 {
		return err
	}
	occupied := fmt.Errorf("%s is not empty; a restore never overwrites data, so choose a new directory", dir)
	if n, _ := checkpoint.ReadRestoreNote(fsys, dir); n == nil || n.Complete {
		return occupied
	}
	for _, e := range list {
		path := filepath.Join(dir, e.Name())
		_, errNode := strconv.ParseUint(e.Name(), 10, 31)
		switch {
		case errNode == nil && e.IsDir():
			err = checkEmpty(fsys, path)
		case !isOfLogDir(e):
			err = fmt.Errorf("%s holds an interrupted restore, which did not write %s; move that elsewhere, because the restore empties the directory", dir, path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isOfLogDir reports whether a restore writes entries with such a name into a log directory.
func isOfLogDir(e fs.DirEntry) bool {
	if e.IsDir() {
		_, err := topic.ParsePartition(e.Name())
		return err == nil
	}
	name := strings.TrimSuffix(e.Name(), ".tmp")
	_, isOwn := checkpoint.OwnFileNamed(name)
	return isOwn || slices.Contains([]string{
		checkpoint.RecoveryPoints, checkpoint.LogStartOffsets, checkpoint.HighWatermarks, checkpoint.CleanerOffsets, checkpoint.MetaPropertyFile,
		checkpoint.CleanShutdown, checkpoint.LockFile,
	}, name)
}

// prepareDir marks a directory as incomplete, and removes what an interrupted restore has left in it.
func prepareDir(fsys vfs.FS, dir string) error {
	if err := checkEmpty(fsys, dir); err != nil {
		return err
	}
	if err := vfs.MkdirAll(fsys, dir, 0o755); err != nil {
		return err
	}
	if err := checkpoint.WriteRestoreNote(fsys, dir, checkpoint.RestoreNote{}); err != nil {
		return err
	}
	list, err := entries(fsys, dir)
	for _, e := range list {
		err = errors.Join(err, vfs.RemoveAll(fsys, filepath.Join(dir, e.Name())))
	}
	return err
}
