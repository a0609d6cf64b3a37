package files

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

// ErrNoLogDir means that a directory holds nothing that a broker has written.
var ErrNoLogDir = errors.New("not a log directory or a partition directory, and none is below it")

// locateDepth limits the search, so that a wrong argument such as / fails quickly.
const locateDepth = 4

// Locate returns the directories that a path stands for: the path itself if it is a log directory or a partition
// directory, and the log directories below it, as those of several nodes. The result is empty if there is none.
func Locate(fsys vfs.FS, path string) ([]string, error) {
	entries, err := fsys.ReadDir(path)
	if err != nil {
		return nil, err
	}
	if IsPartitionDir(path, entries) {
		return []string{path}, nil
	}
	return locate(fsys, path, entries, locateDepth)
}

func locate(fsys vfs.FS, path string, entries []fs.DirEntry, depth int) ([]string, error) {
	var below []string
	var unreadable error // it may hide a log directory, unless path is one
	isLogDir := false
	for _, e := range entries {
		sub := filepath.Join(path, e.Name())
		if !IsDir(fsys, sub, e) {
			isLogDir = isLogDir || e.Name() == checkpoint.MetaPropertyFile || e.Name() == checkpoint.RecoveryPoints || e.Name() == checkpoint.Restore
			continue
		}
		inner, err := fsys.ReadDir(sub)
		switch {
		case errors.Is(err, fs.ErrNotExist), IsSystemDir(e.Name()): // a running broker may have deleted it
		case err != nil && !isNamedPartition(sub):
			unreadable = cmp.Or(unreadable, err)
		case err != nil:
			return nil, err
		case IsPartitionDir(sub, inner):
			isLogDir = true
		case depth > 1:
			found, err := locate(fsys, sub, inner, depth-1)
			below, unreadable = append(below, found...), cmp.Or(unreadable, err)
		}
	}
	if isLogDir {
		return append([]string{path}, below...), nil
	}
	return below, unreadable
}

// IsSystemDir reports whether a name is that of a directory that file systems create in their root. Snapshots in such a
// directory look like log directories, but no broker uses them.
func IsSystemDir(name string) bool {
	return slices.Contains([]string{"lost+found", ".snapshot", ".snapshots", ".zfs", "System Volume Information", "$RECYCLE.BIN"}, name)
}

// isNamedPartition reports whether a broker takes a directory for a partition. It decides by the name alone.
func isNamedPartition(path string) bool {
	_, _, ok := ParseDir(path)
	return ok
}

// ReadPartition lists a subdirectory of a log directory, and reports whether it is a partition. As for a broker, one with a
// partition's name always is, and any other may be unreadable.
func ReadPartition(fsys vfs.FS, path string) (entries []fs.DirEntry, ok bool, err error) {
	entries, err = fsys.ReadDir(path)
	if isNamedPartition(path) {
		return entries, err == nil, err
	}
	return entries, err == nil && !IsSystemDir(filepath.Base(path)) && IsPartitionDir(path, entries), nil
}

// IsDir reports whether the entry at path is a directory or a symbolic link to one, which a broker follows.
func IsDir(fsys vfs.FS, path string, e fs.DirEntry) bool {
	if e.Type()&fs.ModeSymlink == 0 {
		return e.IsDir()
	}
	info, err := fsys.Stat(path)
	return err == nil && info.IsDir()
}
