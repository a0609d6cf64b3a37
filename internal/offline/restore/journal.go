package restore

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	// journalName has the suffix of temporary files, because a crash can leave it in a complete log directory.
	journalName    = checkpoint.Restore + ".files.tmp"
	journalSizeMax = 1 << 30

	// selectionPrefix starts the line that says what is being restored. No relative name starts like it.
	selectionPrefix = "/selection "
)

// A journal lists the names that a restore creates, one on each line. They are relative to its directory, and those of directories
// end with a slash. A name is durable before it is created, so the list is complete after a power failure.
//
// A nil journal records nothing. The methods are safe for concurrent use.
type journal struct {
	root string // absolute
	file vfs.File

	mu    sync.Mutex
	names map[string]bool // the durable lines
	size  int64
}

// openJournal starts the journal of a directory, or continues it after its last complete line.
func openJournal(fsys vfs.FS, dir, selection string, continues bool) (_ *journal, err error) {
	j, path := &journal{names: map[string]bool{}}, filepath.Join(dir, journalName)
	if j.root, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if continues {
		text, err := vfs.ReadFile(fsys, path, journalSizeMax)
		if err != nil {
			return nil, err
		}
		j.size = int64(bytes.LastIndexByte(text, '\n') + 1)
	}
	if j.file, err = fsys.OpenFile(path, os.O_RDWR|os.O_CREATE, filemode.File); err != nil {
		return nil, err
	}
	if err = errors.Join(j.file.Truncate(j.size), j.file.Sync(), fsys.SyncDir(dir)); err == nil {
		err = j.addLines(selectionPrefix + selection)
	}
	if err != nil {
		return nil, errors.Join(err, j.file.Close())
	}
	return j, nil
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

// add durably lists paths. That of a directory must end with a slash.
func (j *journal) add(paths ...string) error {
	if j == nil {
		return nil
	}
	var names []string
	for _, path := range paths {
		name, err := j.nameOf(path)
		if err != nil {
			return err
		}
		if strings.HasSuffix(path, "/") {
			name += "/"
		}
		names = append(names, name)
	}
	return j.addLines(names...)
}

func (j *journal) addLines(lines ...string) error {
	var text []byte
	j.mu.Lock()
	for _, line := range lines {
		if !j.names[line] {
			text = append(append(text, line...), '\n')
		}
	}
	if text == nil {
		j.mu.Unlock()
		return nil
	}
	_, err := j.file.WriteAt(text, j.size)
	if err == nil {
		j.size += int64(len(text))
	}
	j.mu.Unlock()
	if err = errors.Join(err, j.file.Sync()); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, line := range lines {
		j.names[line] = true
	}
	return nil
}

// logNames returns the usual paths of a new log with the given offsets. Listing them together saves syncs.
func logNames(dir string, start, end int64) []string {
	paths := append(segmentNames(dir, 0), dir+"/")
	if start > 0 {
		paths = append(paths, segmentNames(dir, start)...)
		for _, path := range segmentNames(dir, 0) {
			paths = append(paths, path+segment.DeletedSuffix)
		}
	}
	for _, name := range []string{checkpoint.PartitionMetadataFile, checkpoint.LeaderEpochs, segment.Name(end, checkpoint.ProducersSuffix, "")} {
		paths = append(paths, filepath.Join(dir, name), filepath.Join(dir, name+".tmp"))
	}
	return paths
}

// segmentNames returns the paths that are created together with a segment.
func segmentNames(dir string, base int64) (paths []string) {
	for _, kind := range []segment.Kind{segment.LogFile, segment.IndexFile, segment.TimeIndexFile, checkpoint.ProducersSuffix} {
		paths = append(paths, filepath.Join(dir, segment.Name(base, kind, "")))
	}
	return paths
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
	names := []string{to}
	j.mu.Lock()
	if j.names[from+"/"] {
		names = nil
		for _, name := range slices.Sorted(maps.Keys(j.names)) {
			if rest, isBelow := strings.CutPrefix(name, from+"/"); isBelow {
				names = append(names, to+"/"+rest)
			}
		}
	}
	j.mu.Unlock()
	return j.addLines(names...)
}

// OpenFile implements vfs.FS.
func (d *outputDir) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if flag&os.O_CREATE != 0 {
		names := []string{name}
		if base, kind, suffix, ok := segment.ParseName(filepath.Base(name)); ok && kind == segment.LogFile && suffix == "" {
			names = segmentNames(filepath.Dir(name), base)
		}
		if err := d.journal.add(names...); err != nil {
			return nil, err
		}
	}
	return d.FS.OpenFile(name, flag, perm)
}

// Mkdir implements vfs.FS.
func (d *outputDir) Mkdir(name string, perm fs.FileMode) error {
	if err := d.journal.add(name + "/"); err != nil {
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
