package logdir

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// This file keeps the start marker (checkpoint.StartMarker) true, so that recovery judges each log by how it was
// written, and not by the configuration at the next startup.
//
// Invariant: the marker on disk never promises more than holds. It is written before a log breaks a promise, and may lag
// when a log begins to keep one. If it cannot be written, it is removed, which also works on a full disk.

// A startMarker is the state of a directory's marker.
type startMarker struct {
	found checkpoint.StartMarker // what the last run has left; set by Open, and completed by takeCleanState
	cache string                 // identifies the page cache of this run, or is ""; set by Open

	// staleEpochs is set for the rest of the run once a log has deleted segments without writing its leader epochs.
	staleEpochs atomic.Bool

	// token is held while the file changes. Logs wait for it with their locks, so its holder must take none of those.
	token  chan struct{}
	stored atomic.Pointer[checkpoint.StartMarker] // the content of the file; never nil
	loaded atomic.Bool                            // recovery no longer needs the marker of the last run
}

func (s *startMarker) lock() (unlock func()) {
	s.token <- struct{}{}
	return func() { <-s.token }
}

// cacheOf identifies the page cache of the file system that a lock is on, or returns "".
func cacheOf(lock io.Closer) string {
	if lock, ok := lock.(interface{ CacheID() string }); ok {
		return lock.CacheID()
	}
	return ""
}

// describeLastRun tells o how the last run has written and left a log of the directory.
func (m *Manager) describeLastRun(d *dir, o *commitlog.Options) {
	s := &d.marker
	_, wasSkipped := d.skipped[o.Partition] // an earlier run has written it, of which nothing is known
	sameCache := s.cache != "" && s.cache == s.found.Cache
	o.Durable = s.found.Durable(o.Partition.Topic) && !wasSkipped
	if !m.cfg.NoMargins {
		o.SetAsideEnd = d.setAsideEnds[o.Partition]
	}
	switch {
	case d.isClean(o.Partition) || m.cfg.NoMargins:
		o.Crash = commitlog.NoCrash
	case sameCache && !wasSkipped:
		o.Crash = commitlog.ProcessCrash
	default:
		o.Crash = commitlog.PowerLoss
	}
}

// takeCleanState replaces the clean state with a start marker, which must happen before the clean-shutdown marker is
// removed. The states that were read may be used only if it returns true.
func (m *Manager) takeCleanState(d *dir) bool {
	s := &d.marker
	defer s.lock()()
	if _, err := m.cfg.FS.Stat(d.cleanShutdown()); err != nil || !d.holdsLogs {
		// The marker of the last run stays until recovery has drawn its conclusions.
		s.stored.Store(&s.found)
		d.disk.EpochsShowStart.Store(s.found.EpochsShowStart)
		return false
	}
	// Every release, and Kafka, syncs the records and writes the leader epochs at a clean shutdown. With this marker,
	// a crash during the startup does not make that unknown.
	s.found = checkpoint.StartMarker{EpochsShowStart: true, ListsUnsynced: true}
	d.disk.EpochsShowStart.Store(true)
	if err := m.storeMarkerLocked(d, s.found); err != nil {
		m.logger.Warn("ignoring clean state file because it cannot be replaced; startup will be slower",
			"file", d.file(checkpoint.CleanState),
			"err", err)
		return false
	}
	return true
}

// withdrawDurability forgets what the last run has promised, because the journal that kept the promise is corrupt or lost.
func (m *Manager) withdrawDurability(d *dir) error {
	s := &d.marker
	defer s.lock()()
	s.found = checkpoint.StartMarker{}
	return m.storeMarkerLocked(d, s.found)
}

// beginMarker writes the marker of this run, once Load has recovered the logs.
func (m *Manager) beginMarker(d *dir) error {
	if !d.holdsLogs {
		return nil
	}
	s := &d.marker
	defer s.lock()()
	s.loaded.Store(true)
	d.disk.EpochsShowStart.Store(!s.staleEpochs.Load())
	return m.updateMarkerLocked(d, m.currentMarker(d))
}

// allowUnsynced lists the topic of a log whose configuration lets it commit records before their sync.
func (m *Manager) allowUnsynced(d *dir, l *commitlog.Log) error {
	s := &d.marker
	defer s.lock()()
	name := l.Partition().Topic
	if s.stored.Load().Durable(name) {
		// The other topics that need it are listed too, so that a changed default costs one write.
		if err := m.updateMarkerLocked(d, m.currentMarker(d, name)); err != nil {
			return err
		}
	}
	l.AllowUnsynced() // with the token, so that no update drops the topic first
	return nil
}

// noteStaleEpochs withdraws the promise about the leader epochs for the rest of this run.
func (m *Manager) noteStaleEpochs(d *dir) error {
	s := &d.marker
	s.staleEpochs.Store(true)
	d.disk.EpochsShowStart.Store(false)
	defer s.lock()()
	next := *s.stored.Load()
	next.EpochsShowStart = false
	return m.updateMarkerLocked(d, next)
}

// refreshMarker drops the topics that have become durable, and restores a marker that could not be written.
func (m *Manager) refreshMarker(d *dir) error {
	s := &d.marker
	stored := s.stored.Load()
	allDurable := stored.ListsUnsynced && len(stored.Unsynced) == 0
	if allDurable || !s.loaded.Load() {
		return nil
	}
	var synced []func()
	for _, e := range m.registry.allOf(d) {
		if confirm := e.log.BecomeDurable(); confirm != nil {
			synced = append(synced, confirm)
		}
	}
	// The mode makes no difference below the stored recovery point, so the earlier records must be below it.
	if len(synced) > 0 {
		if err := m.writeCheckpoint(d, recoveryPoints); err != nil {
			return err
		}
	}
	defer s.lock()()
	for _, confirm := range synced {
		confirm()
	}
	return m.updateMarkerLocked(d, m.currentMarker(d))
}

// currentMarker returns the marker that describes the logs of the directory, and also lists the given topics.
func (m *Manager) currentMarker(d *dir, unsynced ...string) checkpoint.StartMarker {
	s := &d.marker
	next := checkpoint.StartMarker{EpochsShowStart: !s.staleEpochs.Load(), ListsUnsynced: true}
	cache := s.cache
	// In this order no log is missed, because a log is registered before it is unparked.
	for _, p := range d.unopened() {
		if !s.found.Durable(p.Topic) { // it has not been recovered, so what the last run has left still applies
			unsynced = append(unsynced, p.Topic)
			cache = s.found.Cache
		}
	}
	for _, e := range m.registry.allOf(d) {
		if !e.log.Durable() {
			unsynced = append(unsynced, e.log.Partition().Topic)
		}
	}
	if len(unsynced) > 0 { // otherwise the cache does not matter, and a startup after a crash need not write the file
		slices.Sort(unsynced)
		next.Unsynced = slices.Compact(unsynced)
		next.Cache = cache
	}
	return next
}

// unopened returns the partitions of the directory that are parked or missing.
func (d *dir) unopened() []topic.Partition {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Keys(d.mu.parked)), maps.Keys(d.mu.missing))
}

// updateMarkerLocked is storeMarkerLocked unless the file has that content.
func (m *Manager) updateMarkerLocked(d *dir, next checkpoint.StartMarker) error {
	stored := d.marker.stored.Load()
	if next.ListsUnsynced == stored.ListsUnsynced && bytes.Equal(next.Encode(), stored.Encode()) {
		return nil
	}
	return m.storeMarkerLocked(d, next)
}

// storeMarkerLocked durably replaces the file. It removes it instead if next lacks the list, or if the disk is full.
func (m *Manager) storeMarkerLocked(d *dir, next checkpoint.StartMarker) error {
	path := d.file(checkpoint.CleanState)
	if next.ListsUnsynced {
		err := vfs.WriteFileAtomic(m.cfg.FS, path, next.Encode())
		if err == nil {
			d.marker.stored.Store(&next)
		}
		if !vfs.IsFull(err) {
			return err
		}
	}
	if err := m.cfg.FS.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := m.cfg.FS.SyncDir(d.path); err != nil {
		return err
	}
	d.marker.stored.Store(new(checkpoint.StartMarker))
	return nil
}
