package files

import (
	"errors"
	"io/fs"
	"path/filepath"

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
	isLogDir := false
	for _, e := range entries {
		sub := filepath.Join(path, e.Name())
		if !IsDir(fsys, sub, e) {
			isLogDir = isLogDir || e.Name() == checkpoint.MetaPropertyFile || e.Name() == checkpoint.RecoveryPoints || e.Name() == checkpoint.Restore
			continue
		}
		inner, err := fsys.ReadDir(sub)
		switch {
		case errors.Is(err, fs.ErrNotExist), e.Name() == "lost+found": // a running broker may have deleted it
		case err != nil:
			return nil, err
		case IsPartitionDir(sub, inner):
			isLogDir = true
		case depth > 1:
			found, err := locate(fsys, sub, inner, depth-1)
			if err != nil {
				return nil, err
			}
			below = append(below, found...)
		}
	}
	if isLogDir {
		return append([]string{path}, below...), nil
	}
	return below, nil
}

// IsDir reports whether the entry at path is a directory or a symbolic link to one, which a broker follows.
func IsDir(fsys vfs.FS, path string, e fs.DirEntry) bool {
	if e.Type()&fs.ModeSymlink == 0 {
		return e.IsDir()
	}
	info, err := fsys.Stat(path)
	return err == nil && info.IsDir()
}
