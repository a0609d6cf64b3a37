package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// ErrNotSetAside means that a path is not one of the directories that are set aside.
var ErrNotSetAside = errors.New("no such directory is set aside")

// An inventory lists the directories that are set aside, so that health checks and metrics need no disk.
type inventory struct {
	fs     vfs.FS
	logger *slog.Logger

	// mu is not held across file operations.
	mu struct {
		sync.Mutex
		entries map[string]*discard.Entry // by path; an Entry is never modified
		filling map[topic.Partition]bool  // a directory of the partition is incomplete, and must not be listed yet
	}
}

func (v *inventory) init(fsys vfs.FS, logger *slog.Logger) {
	v.fs = fsys
	v.logger = logger
	v.mu.entries = map[string]*discard.Entry{}
	v.mu.filling = map[topic.Partition]bool{}
}

// begin announces that data of p is being set aside. The caller passes the directory to finish, or "" if there is none.
func (v *inventory) begin(p topic.Partition) (finish func(path string)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mu.filling[p] = true
	return func(path string) {
		if path != "" {
			e := discard.ReadEntry(v.fs, path, discard.ReadNote(v.fs, path, p))
			v.put(e)
			v.logger.Warn("data is set aside instead of being deleted (see gregor set-aside list)",
				"partition", p,
				"dir", path,
				"bytes", e.Size,
				"reason", e.Detail)
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		delete(v.mu.filling, p)
	}
}

func (v *inventory) put(e *discard.Entry) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mu.entries[e.Path] = e
}

func (v *inventory) forget(path string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.mu.entries, path)
}

func (v *inventory) find(path string) *discard.Entry {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mu.entries[path]
}

// discover adds a -stray directory whose name shows the partition p, unless it is being filled. It returns its note.
func (v *inventory) discover(path string, p topic.Partition) discard.Note {
	// Only a directory that was unreadable or empty is read again.
	if e := v.find(path); e != nil && e.Err == nil && !e.Empty() {
		return e.Note
	}
	v.mu.Lock()
	filling := slices.Collect(maps.Keys(v.mu.filling))
	v.mu.Unlock()
	n := discard.ReadNote(v.fs, path, p)
	// An incomplete directory would be listed with too few records. The function that begin returns lists it.
	ownsPath := func(p topic.Partition) bool { return isRetiredNameOf(filepath.Base(path), p) }
	if !slices.ContainsFunc(filling, ownsPath) {
		v.put(discard.ReadEntry(v.fs, path, n))
	}
	return n
}

// scan adds the -stray directories of a log directory.
func (v *inventory) scan(logDir string) error {
	names, err := v.fs.ReadDir(logDir)
	for _, e := range names {
		if kind, p := classify(e.Name()); kind == strayDir && e.IsDir() {
			v.discover(filepath.Join(logDir, e.Name()), p)
		}
	}
	return err
}

func (v *inventory) list() []*discard.Entry {
	v.mu.Lock()
	list := slices.Collect(maps.Values(v.mu.entries))
	v.mu.Unlock()
	slices.SortFunc(list, func(a, b *discard.Entry) int { return strings.Compare(a.Path, b.Path) })
	return list
}

// SetAsideEntries returns the directories that are set aside or skipped, ordered by path. It does not access the disks.
func (m *Manager) SetAsideEntries() []*discard.Entry { return m.setAside.list() }

// ScanSetAside brings SetAsideEntries up to date with what the metadata log or an operator has added and removed.
func (m *Manager) ScanSetAside() {
	for _, d := range m.dirs {
		if d.failure() != nil {
			continue
		}
		if err := m.setAside.scan(d.path); err != nil {
			m.logger.Warn("cannot list the data that is set aside", "dir", d.path, "err", err)
		}
	}
	m.ForgetMissingSetAside()
}

// ForgetMissingSetAside drops the entries whose directories an operator has moved or deleted.
func (m *Manager) ForgetMissingSetAside() {
	for _, e := range m.setAside.list() {
		if _, err := m.cfg.FS.Stat(e.Path); errors.Is(err, fs.ErrNotExist) {
			m.setAside.forget(e.Path)
		}
	}
}

// RemoveSetAside destroys one of SetAsideEntries.
func (m *Manager) RemoveSetAside(path string, reason discard.Reason) error {
	if reason.SetsAside() {
		panic("BUG: " + reason + " is no reason to destroy data")
	}
	e := m.setAside.find(path)
	i := slices.IndexFunc(m.dirs, func(d *dir) bool { return d.path == filepath.Dir(path) })
	// The path may come from a request, so only a listed directory directly in a log directory is removed.
	if e == nil || i < 0 {
		return fmt.Errorf("%s: %w", path, ErrNotSetAside)
	}
	remove := m.removeStray
	if e.Reason == discard.Skipped {
		remove = m.removeSkipped
	}
	if err := remove(m.dirs[i], e); err != nil {
		return err
	}
	m.setAside.forget(path)
	m.logger.Info("removed data that was set aside",
		"partition", e.ID(),
		"dir", path,
		"bytes", e.Size,
		"reason", reason)
	return nil
}

func (m *Manager) removeStray(d *dir, e *discard.Entry) error {
	leave, err := m.enter(d)
	if err != nil {
		return err
	}
	defer leave()
	// After a crash, only the -stray name shows that the partition's checkpoint entries are stale. A full disk does not
	// stop the removal, because the removal frees space.
	if err := m.dropEntries(d, e.ID()); err != nil && !vfs.IsFull(err) {
		return err
	}
	if invariant.Enabled() {
		invariant.Assert(checkStray(e))
	}
	return errors.Join(vfs.RemoveAll(m.cfg.FS, e.Path), m.cfg.FS.SyncDir(d.path))
}

// checkStray checks that an entry is removed without the partition's lock only if it has a -stray name. A skipped
// directory has the name of a live log.
func checkStray(e *discard.Entry) error {
	if !strings.HasSuffix(e.Path, checkpoint.StrayDirSuffix) {
		return fmt.Errorf("%s (reason %s) is removed as a -stray directory", e.Path, e.Reason)
	}
	return nil
}

func (m *Manager) removeSkipped(d *dir, e *discard.Entry) error {
	leave, err := m.change(e.ID())
	if err != nil {
		return err
	}
	defer leave()
	// The entry may be outdated. renameParkedForDeletion takes only the partition, so it would delete a log that is
	// parked for another reason, or in another log directory.
	l, _ := d.parked(e.ID())
	stillSkipped := errors.Is(l.err, ErrSkipped)
	if !stillSkipped || m.dirs.parkedIn(e.ID()) != d {
		return fmt.Errorf("%s: %w", e.Path, ErrNotSetAside)
	}
	if _, err := m.renameParkedForDeletion(e.ID()); err != nil {
		return err
	}
	return m.cfg.FS.SyncDir(d.path)
}

// ReadSetAside lists what is set aside in a log directory, without a broker. That includes the partitions that the last
// startup has skipped.
func ReadSetAside(fsys vfs.FS, logDir string) ([]*discard.Entry, error) {
	var v inventory
	v.init(fsys, nil)
	if err := v.scan(logDir); err != nil {
		return nil, err
	}
	skipped, err := checkpoint.ReadOffsets(fsys, filepath.Join(logDir, checkpoint.LeftAlone))
	for p := range skipped {
		note := skippedNote(p, "the last startup could not match the directory to the metadata")
		e := discard.ReadEntry(fsys, filepath.Join(logDir, p.String()), note)
		if !errors.Is(e.Err, fs.ErrNotExist) { // the directory may have been removed since that startup
			v.put(e)
		}
	}
	return v.list(), err
}

// RemoveStray destroys a -stray directory of a stopped node. It rejects a skipped partition, because only a running
// broker knows that the metadata still does not match it.
func RemoveStray(fsys vfs.FS, path string) error {
	if kind, _ := classify(filepath.Base(path)); kind != strayDir {
		return fmt.Errorf("%s is a skipped partition, which only its running broker can remove", path)
	}
	lock, err := fsys.Lock(filepath.Join(filepath.Dir(path), checkpoint.LockFile))
	if err != nil {
		return fmt.Errorf("the node must be stopped: %w", err)
	}
	return errors.Join(vfs.RemoveAll(fsys, path), lock.Close())
}
