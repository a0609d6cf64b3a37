package restore

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	// journalName has the suffix of temporary files, because a crash can leave it in a complete log directory.
	journalName    = checkpoint.Restore + ".files.tmp"
	journalSizeMax = 1 << 30
)

// A journal lists the names that a restore creates, one on each line. They are relative to its directory, and those of directories
// end with a slash. A name is written before it is created, and synced before any directory is. A power failure can thus leave a
// file that is not listed, which makes the next restore fail without removing anything.
//
// A nil journal records nothing. The methods are safe for concurrent use.
type journal struct {
	root string // absolute
	file vfs.File

	mu           sync.Mutex
	names        map[string]bool
	size, synced int64
}

// createJournal replaces the journal of a directory with an empty one.
func createJournal(fsys vfs.FS, dir string) (*journal, error) {
	root, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	file, err := fsys.OpenFile(filepath.Join(dir, journalName), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(file.Sync(), fsys.SyncDir(dir)); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &journal{root: root, file: file, names: map[string]bool{}}, nil
}

// readJournal returns the complete lines of a directory's journal, which may be missing.
func readJournal(fsys vfs.FS, dir string) (map[string]bool, error) {
	text, err := vfs.ReadFile(fsys, filepath.Join(dir, journalName), journalSizeMax)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	names := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if name, complete := strings.CutSuffix(line, "\n"); complete {
			names[name] = true
		}
	}
	return names, nil
}

func (j *journal) nameOf(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.Rel(j.root, path)
	}
	return filepath.ToSlash(path), err
}

func (j *journal) add(path string, isDir bool) error {
	if j == nil {
		return nil
	}
	name, err := j.nameOf(path)
	if err != nil {
		return err
	}
	if isDir {
		name += "/"
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.addLocked(name)
}

func (j *journal) addLocked(name string) error {
	if j.names[name] {
		return nil
	}
	n, err := j.file.WriteAt([]byte(name+"\n"), j.size)
	if err == nil {
		j.names[name], j.size = true, j.size+int64(n)
	}
	return err
}

// addRenamed adds the new name of a file, or the new names of a directory and its contents.
func (j *journal) addRenamed(oldPath, newPath string) error {
	if j == nil {
		return nil
	}
	from, errFrom := j.nameOf(oldPath)
	to, errTo := j.nameOf(newPath)
	if err := errors.Join(errFrom, errTo); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.names[from+"/"] {
		return j.addLocked(to)
	}
	for _, name := range slices.Sorted(maps.Keys(j.names)) {
		rest, isBelow := strings.CutPrefix(name, from+"/")
		if !isBelow {
			continue
		}
		if err := j.addLocked(to + "/" + rest); err != nil {
			return err
		}
	}
	return nil
}

func (j *journal) sync() error {
	if j == nil {
		return nil
	}
	j.mu.Lock()
	size, synced := j.size, j.synced
	j.mu.Unlock()
	if synced == size {
		return nil
	}
	if err := j.file.Sync(); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.synced = max(j.synced, size)
	return nil
}

// OpenFile implements vfs.FS.
func (d *outputDir) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if flag&os.O_CREATE != 0 {
		if err := d.journal.add(name, false); err != nil {
			return nil, err
		}
	}
	return d.FS.OpenFile(name, flag, perm)
}

// Mkdir implements vfs.FS.
func (d *outputDir) Mkdir(name string, perm fs.FileMode) error {
	if err := d.journal.add(name, true); err != nil {
		return err
	}
	return d.FS.Mkdir(name, perm)
}

// Rename implements vfs.FS.
func (d *outputDir) Rename(oldname, newname string) error {
	if err := d.journal.addRenamed(oldname, newname); err != nil {
		return err
	}
	return d.FS.Rename(oldname, newname)
}

// SyncDir implements vfs.FS.
func (d *outputDir) SyncDir(name string) error {
	if err := d.journal.sync(); err != nil {
		return err
	}
	return d.FS.SyncDir(name)
}
