package logdir

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// Open creates missing directories, locks and inspects all of them, and determines which cluster and broker they belong
// to. It writes nothing else until Config.Check has passed, and it loads no log. A directory with an I/O error is
// marked offline, which Dirs reports.
//
// Open fails and releases all locks if a directory is in use, belongs to another broker or cluster, has a corrupt
// meta.properties or is configured twice, if a partition exists in two directories, or if the metadata directory or all
// log directories are offline.
func Open(cfg Config) (*Manager, error) {
	cfg.complete()
	m := &Manager{cfg: cfg, logger: cfg.Logger, previousEpoch: unknownEpoch}
	m.brokerEpoch.Store(unknownEpoch)
	m.registry.init()
	m.callbacks = logCallbacks{later: m.deleteLater, soon: m.enqueue}
	m.mover.init(m)
	m.scrubber.init(m)
	m.failedLogs.init()
	m.deletions.added = make(chan struct{}, 1)
	if err := m.open(); err != nil {
		return nil, errors.Join(err, m.dirs.unlock())
	}
	m.previousEpoch = m.readPreviousEpoch()
	return m, nil
}

func (m *Manager) open() error {
	if err := m.addDirs(); err != nil {
		return err
	}
	m.attachSpace()
	m.Reconfigure(m.cfg)
	for _, d := range m.dirs {
		if err := m.lockDir(d); err != nil {
			return err
		}
	}
	id, err := m.readMeta()
	if err != nil {
		return err
	}
	if err := errors.Join(m.inspect(), m.dirs.checkUsable(m.cfg.MetadataDir)); err != nil {
		return err
	}
	if err := m.runCheck(id); err != nil {
		return err
	}
	if err := m.rejectDuplicates(); err != nil {
		return err
	}
	// The checks have passed. From here on, the directories are changed.
	m.loadSpace()
	if err := m.writeMeta(id); err != nil {
		return err
	}
	return m.dirs.checkUsable(m.cfg.MetadataDir) // again, because a failed write takes a directory offline
}

// rejectDuplicates detects duplicate partitions before anything is written. It allows two directories if one is marked
// as the copy of an interrupted move. Load checks the remaining cases.
func (m *Manager) rejectDuplicates() error {
	var found []listing
	for _, d := range m.dirs.online() {
		found = append(found, d.listing)
	}
	return checkDuplicates(found, func(at FoundPartition) bool { return m.mover.isMarked(at.Path) })
}

// addDirs builds the list of directories. A separate metadata directory comes last.
func (m *Manager) addDirs() error {
	seen := make(map[string]bool)
	for _, path := range m.cfg.Dirs {
		path = filepath.Clean(path)
		if seen[path] {
			return fmt.Errorf("%w: log directory %s is configured twice", ErrDuplicate, path)
		}
		seen[path] = true
		m.dirs = append(m.dirs, newDir(path, true))
	}
	if len(m.dirs) == 0 {
		return fmt.Errorf("%w: log.dirs is empty", ErrNoDirectory)
	}
	if path := filepath.Clean(m.cfg.MetadataDir); !seen[path] {
		m.dirs = append(m.dirs, newDir(path, false))
	}
	for _, d := range m.dirs {
		d.disk.Caches = m.cfg.Caches
		d.disk.State = m.cfg.State
		d.disk.Producers = m.cfg.Producers
		d.disk.StartedMs = m.cfg.Now().UnixMilli()
		d.disk.Holds = m.cfg.Holds
		d.disk.FlushTimes = &m.flushTimes
		d.disk.RollSeed = random.Uint64(m.cfg.Random)
		d.disk.OnLogStart = func(l *commitlog.Log) error { return m.logStartRaised(d, l) }
		d.disk.OnStaleEpochs = func() error { return m.noteStaleEpochs(d) }
		d.disk.OnUnsynced = func(l *commitlog.Log) error { return m.allowUnsynced(d, l) }
	}
	return nil
}

func newDir(path string, holdsLogs bool) *dir {
	d := &dir{path: path, absolute: path, holdsLogs: holdsLogs, brokerEpoch: unknownEpoch}
	if absolute, err := filepath.Abs(path); err == nil {
		d.absolute = absolute
	}
	d.mu.parked = make(map[topic.Partition]parkedLog)
	d.mu.missing = make(map[topic.Partition]bool)
	d.mu.gone = make(map[topic.Partition]int)
	d.starts.token = make(chan struct{}, 1)
	d.marker.token = make(chan struct{}, 1)
	d.marker.stored.Store(new(checkpoint.StartMarker))
	return d
}

// lockDir creates and locks a directory. An I/O error only takes the directory offline, but a lock that another process
// holds fails the startup: a broker that was started twice by mistake must not continue with the other directories.
func (m *Manager) lockDir(d *dir) error {
	err := vfs.MkdirAll(m.cfg.FS, d.path, filemode.Dir)
	if err == nil {
		d.lock, err = m.cfg.FS.Lock(d.file(checkpoint.LockFile))
	}
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("log directory %s is in use by another broker, or configured twice: %w", d.path, err)
	}
	if err != nil {
		return m.failedToOpen(d, err)
	}
	// Only a lock on the host's file system has a descriptor.
	_, d.onHost = d.lock.(interface{ Fd() (uintptr, bool) })
	d.marker.cache = cacheOf(d.lock)
	if d.holdsLogs && ignoresCase(m.cfg.FS, d) {
		m.ignoresCase.Store(true)
	}
	return nil
}

// failedToOpen marks a directory as offline during Open. If the process is out of descriptors or memory, it returns the
// error instead, and startup fails.
func (m *Manager) failedToOpen(d *dir, err error) error {
	if vfs.FaultOf(err) == vfs.ProcessFault {
		return err
	}
	m.logger.Error("log directory is offline because it cannot be opened; fix the error and restart the broker",
		"dir", d.path,
		"err", err)
	d.setFailure(err)
	if err := d.unlock(); err != nil {
		m.logger.Warn("cannot remove the lock file", "dir", d.path, "err", err)
	}
	return nil
}
