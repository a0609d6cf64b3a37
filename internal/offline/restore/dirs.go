package restore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// An outputDir is the directory that a restore writes, and the file system through which it must do so. It records each new name
// in a journal, so that a repeated restore removes only what this one has written. It keeps all locks until it is closed.
type outputDir struct {
	vfs.FS
	path    string
	journal *journal // nil until prepare has succeeded

	mu    sync.Mutex
	locks map[string]io.Closer // by the clean path of the lock file
}

// openOutputDir rejects a directory that a restore may not use. It creates nothing, because the restore may yet be rejected. It
// locks a directory that exists, except in a dry run. The caller must close the result.
func openOutputDir(fsys vfs.FS, path string, dryRun bool) (*outputDir, error) {
	d := &outputDir{FS: fsys, path: path, locks: map[string]io.Closer{}}
	if path == "" {
		return d, nil // a dry run
	}
	if _, err := fsys.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return d, nil
	}
	_, err := d.checkUnused()
	if err == nil && !dryRun {
		err = d.lockDir(path)
	}
	if err == nil {
		_, err = d.findLeftovers()
	}
	if err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

func errOccupied(dir string) error {
	return fmt.Errorf("%s is not empty; a restore never overwrites data, so choose a new directory", dir)
}

// checkUnused returns the entries of the directory that count as data. It returns an error if there are any, unless a restore was
// interrupted there. No node can have used such a directory, because of checkpoint.CheckRestored.
func (d *outputDir) checkUnused() ([]fs.DirEntry, error) {
	list, err := d.ReadDir(d.path)
	list = slices.DeleteFunc(list, func(e fs.DirEntry) bool {
		return slices.Contains([]string{"lost+found", checkpoint.LockFile, checkpoint.Restore, checkpoint.Restore + ".tmp", journalName}, e.Name())
	})
	if err == nil && len(list) > 0 && !d.isIncomplete(d.path) {
		return nil, errOccupied(d.path)
	}
	return list, err
}

func (d *outputDir) isIncomplete(dir string) bool {
	n, _ := checkpoint.ReadRestoreNote(d.FS, dir)
	return n != nil && !n.Complete
}

// leftovers are the files of an interrupted restore.
type leftovers struct {
	written map[string]bool // see readJournal
	began   time.Time       // an older file was moved here, even if the restore has written one of its name

	paths []string // each directory follows its contents
	nodes []string // the log directories of several nodes; paths has neither them nor their notes and lock files
}

// findLeftovers returns an error if the directory has anything that an interrupted restore is not known to have written.
func (d *outputDir) findLeftovers() (*leftovers, error) {
	list, err := d.checkUnused()
	if err != nil || len(list) == 0 {
		return new(leftovers), err
	}
	note, err := d.Stat(filepath.Join(d.path, checkpoint.Restore))
	if err != nil {
		return nil, err
	}
	l := &leftovers{began: note.ModTime()}
	if l.written, err = readJournal(d.FS, d.path); err != nil {
		return nil, err
	}
	return l, d.collect(l, "", list)
}

// collect adds the entries of a subdirectory to l. prefix is the name of that subdirectory in the journal.
func (d *outputDir) collect(l *leftovers, prefix string, list []fs.DirEntry) error {
	for _, e := range list {
		name := prefix + e.Name()
		path := filepath.Join(d.path, filepath.FromSlash(name))
		if e.IsDir() && l.written[name+"/"] {
			if err := d.collectDir(l, name+"/", path); err != nil {
				return err
			}
			continue
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		if !l.written[name] || !info.Mode().IsRegular() || info.ModTime().Before(l.began) {
			return fmt.Errorf("%s holds an interrupted restore, but also something else: %s; move that elsewhere, or choose a new directory", d.path, path)
		}
		l.paths = append(l.paths, path)
	}
	return nil
}

func (d *outputDir) collectDir(l *leftovers, name, path string) error {
	list, err := d.ReadDir(path)
	if err != nil {
		return err
	}
	if strings.Count(name, "/") > 1 || !l.written[name+checkpoint.LockFile] {
		err = d.collect(l, name, list)
		l.paths = append(l.paths, path)
		return err
	}
	hasNote := slices.ContainsFunc(list, func(e fs.DirEntry) bool { return e.Name() == checkpoint.Restore })
	if hasNote && !d.isIncomplete(path) { // a node may have used it
		return fmt.Errorf("%s holds an interrupted restore, but %s is complete, and a restore never overwrites data; if no node has used it, delete %[1]s and repeat the restore", d.path, path)
	}
	l.nodes = append(l.nodes, path)
	return d.collect(l, name, slices.DeleteFunc(list, func(e fs.DirEntry) bool { return e.Name() == checkpoint.Restore || e.Name() == checkpoint.LockFile }))
}

// lockDir creates a directory, and takes the lock that brokers, repairs and restores hold on a log directory.
func (d *outputDir) lockDir(dir string) error {
	err := vfs.MkdirAll(d, dir, filemode.Dir)
	if err == nil {
		_, err = d.Lock(filepath.Join(dir, checkpoint.LockFile))
	}
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("%s is in use by another restore, a broker or a repair; wait for it, or choose a new directory: %w", dir, vfs.ErrLocked)
	}
	return err
}

// prepare locks the directory, marks it as incomplete, and removes what an interrupted restore has left in it. Further calls do nothing.
//
// If that restore had the same selection, the .log files in the partition directories resumable stay.
func (d *outputDir) prepare(selection string, resumable map[string]bool) error {
	if d.journal != nil {
		return nil
	}
	if err := d.lockDir(d.path); err != nil {
		return err
	}
	l, err := d.findLeftovers()
	if err == nil && !d.isIncomplete(d.path) { // an existing note keeps its time, for leftovers.began
		err = checkpoint.WriteRestoreNote(d.FS, d.path, checkpoint.RestoreNote{})
	}
	resumes := err == nil && resumable != nil && l.written[selectionPrefix+selection]
	if resumes {
		l.paths = slices.DeleteFunc(l.paths, func(path string) bool {
			return resumable[path] || resumable[filepath.Dir(path)] && filepath.Ext(path) == string(segment.LogFile)
		})
	}
	if err == nil {
		err = d.removeLeftovers(l, resumes)
	}
	if err == nil {
		d.journal, err = openJournal(d.FS, d.path, selection, resumes)
	}
	return err
}

// removeLeftovers removes the paths one by one, so it fails at a directory that has gained a file. A node's directory keeps its note
// until it is empty.
func (d *outputDir) removeLeftovers(l *leftovers, keepNodes bool) error {
	for _, node := range l.nodes {
		if err := d.lockDir(node); err != nil {
			return err
		}
	}
	for _, path := range l.paths {
		if err := d.Remove(path); err != nil {
			return err
		}
	}
	for _, node := range l.nodes {
		err := d.FS.SyncDir(node)
		if err == nil && keepNodes {
			continue
		}
		if err == nil {
			err = d.Remove(filepath.Join(node, checkpoint.Restore))
		}
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			err = d.unlock(filepath.Join(node, checkpoint.LockFile))
		}
		if err == nil {
			err = d.Remove(node)
		}
		if err != nil {
			return err
		}
	}
	return d.FS.SyncDir(d.path)
}

// addNode creates and locks the log directory of one of several nodes, and marks it as incomplete.
func (d *outputDir) addNode(dir string) error {
	if err := d.lockDir(dir); err != nil {
		return err
	}
	return checkpoint.WriteRestoreNote(d, dir, checkpoint.RestoreNote{})
}

// finish gives each node the note done, and removes the records of the restore's progress.
func (d *outputDir) finish(nodes []Node, done checkpoint.RestoreNote) error {
	for _, node := range nodes {
		if err := checkpoint.WriteRestoreNote(d, node.Dir, done); err != nil {
			return err
		}
	}
	err := d.journal.file.Close()
	d.journal = nil
	if err == nil && len(nodes) > 1 {
		err = d.Remove(filepath.Join(d.path, checkpoint.Restore))
	}
	if err == nil {
		err = d.Remove(filepath.Join(d.path, journalName))
	}
	return errors.Join(err, d.SyncDir(d.path))
}

// close releases the journal and the locks.
func (d *outputDir) close() (err error) {
	if d.journal != nil {
		err = d.journal.file.Close()
	}
	for _, name := range slices.Sorted(maps.Keys(d.locks)) {
		err = errors.Join(err, d.unlock(name))
	}
	return err
}

// Lock takes a lock unless the restore has it already. Closing the result does nothing.
func (d *outputDir) Lock(name string) (io.Closer, error) {
	if err := d.journal.add(name); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	name = filepath.Clean(name)
	if d.locks[name] == nil {
		lock, err := d.FS.Lock(name)
		if err != nil {
			return nil, err
		}
		d.locks[name] = lock
	}
	if file, ok := d.locks[name].(descriptor); ok {
		return keptHostLock{descriptor: file}, nil
	}
	return keptLock{}, nil
}

func (d *outputDir) unlock(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	lock := d.locks[name]
	delete(d.locks, name)
	return lock.Close()
}

// A keptLock stands for a lock that an outputDir releases itself.
type keptLock struct{}

func (keptLock) Close() error { return nil }

// A descriptor is a lock on the host's file system, through which package logdir syncs that file system.
type descriptor interface{ Fd() (uintptr, bool) }

type keptHostLock struct {
	keptLock
	descriptor
}
