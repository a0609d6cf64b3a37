package repair

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

// locate returns the log directories that the paths stand for, each once.
func locate(fsys vfs.FS, paths []string) (dirs []string, _ error) {
	for _, path := range paths {
		path = filepath.Clean(path)
		entries, err := fsys.ReadDir(path)
		if err != nil {
			return nil, err
		}
		if files.IsPartitionDir(path, entries) {
			return nil, fmt.Errorf(
				"%s is a partition directory; name its log directory, %s, because the checkpoints are there",
				path, filepath.Join(path, ".."))
		}
		found, err := files.Locate(fsys, path)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("%s is not a log directory, and none is below it", path)
		}
		for _, dir := range found {
			if !slices.ContainsFunc(dirs, func(other string) bool { return sameDir(fsys, dir, other) }) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs, nil
}

// sameDir reports whether two paths name one directory, also through links and mounts.
func sameDir(fsys vfs.FS, a, b string) bool {
	if fsys != vfs.OS {
		return filepath.Clean(a) == filepath.Clean(b)
	}
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

// lock takes the lock that gregor and Kafka hold on a log directory. A dry run only tests it.
func (r *Repair) lock(dir string) error {
	err := r.takeLock(dir, filepath.Join(dir, checkpoint.LockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf(
			"log directory %s is in use; stop its broker first, or use gregor check, which needs no lock: %w",
			dir, vfs.ErrLocked)
	}
	return err
}

func (r *Repair) takeLock(dir, path string) error {
	if r.o.DryRun {
		_, err := r.o.FS.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if r.o.FS == vfs.OS && canTestLock {
			return testLock(path)
		}
	}
	l, err := asOwnerOf(r.o.FS, dir).Lock(path)
	if err == nil {
		r.locks = append(r.locks, l)
	}
	return err
}
