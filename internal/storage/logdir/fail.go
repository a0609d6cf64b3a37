package logdir

import (
	"fmt"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// Fail takes a directory offline until the broker restarts: it closes the directory's logs and releases its lock. Fail
// returns after OnDirFailure has returned.
func (m *Manager) Fail(path string, cause error) error {
	for _, d := range m.dirs {
		if d.path == filepath.Clean(path) {
			m.failNow(d, cause)
			return nil
		}
	}
	return fmt.Errorf("%w: %s is not a log directory", ErrNoDirectory, path)
}

// A DirError says that a log directory is offline, and why.
type DirError struct {
	Path string
	Err  error
}

func (e *DirError) Error() string { return "log directory " + e.Path + ": " + e.Err.Error() }
func (e *DirError) Unwrap() error { return e.Err }

// takesDirOffline reports whether such a fault takes a directory offline if it hits the directory's own files, as
// opposed to those of a log. That is the case if the disk has failed or files were removed externally.
func takesDirOffline(fault vfs.Fault) bool { return fault == vfs.FileFault || fault == vfs.DiskFault }

// loadFailed takes a directory offline because its logs cannot be loaded. If the process is out of descriptors or
// memory, the directory stays online and Load fails instead, because logs that were not read must not be mistaken for
// lost ones.
func (m *Manager) loadFailed(d *dir, cause error) {
	if vfs.FaultOf(cause) == vfs.ProcessFault {
		m.logger.Error("cannot load logs because the process is out of file descriptors or memory; startup fails",
			"dir", d.path,
			"err", cause)
		m.shortage.CompareAndSwap(nil, &cause)
		return
	}
	m.failNow(d, cause)
}

// failNow takes a directory offline synchronously. It does nothing if the directory is already offline.
func (m *Manager) failNow(d *dir, cause error) {
	if d.setFailure(cause) {
		m.takeOffline(d, cause)
	}
}

// failSoon takes a directory offline asynchronously, so the caller may hold locks of the manager or of a log. The
// directory stays online if its disk is not at fault: a full disk is remedied by deletions, and an operation that
// lacked descriptors or memory is retried.
func (m *Manager) failSoon(d *dir, cause error) {
	switch fault := vfs.FaultOf(cause); {
	case fault == vfs.SpaceFault:
		m.logger.Error("disk of the log directory is full; free space or lower the retention limits",
			"dir", d.path,
			"err", cause)
	case !takesDirOffline(fault):
		m.logger.Error("operation failed, but not because of the disk; the log directory stays online",
			"dir", d.path,
			"fault", fault,
			"err", cause)
	case d.setFailure(cause):
		m.background(func() { m.takeOffline(d, cause) })
	}
}

// logFailed is called when a log has failed and rejects writes. If the disk is at fault, the directory goes offline.
// Otherwise the log is reopened.
func (m *Manager) logFailed(d *dir, p topic.Partition, cause error) {
	if vfs.FaultOf(cause) == vfs.DiskFault {
		m.failSoon(d, cause)
		return
	}
	m.failedLogs.add(p)
}

// background runs a task in a goroutine that Close waits for. After Halt or Close it drops the task.
func (m *Manager) background(task func()) {
	m.tasks.Lock()
	defer m.tasks.Unlock()
	if !m.tasks.closing {
		m.tasks.Go(task)
	}
}

func (m *Manager) isClosing() bool {
	m.tasks.Lock()
	defer m.tasks.Unlock()
	return m.tasks.closing
}

func (m *Manager) takeOffline(d *dir, cause error) {
	m.logger.Error("log directory is offline until the broker restarts; check its disk", "dir", d.path, "err", cause)
	if j := d.journal.Load(); j != nil {
		j.Abandon() // it may have the only copy of some records, which the next startup replays
	}
	d.changing.Lock()
	swept := m.sweep(d)
	m.cfg.Cleaner.DirFailed(d.path, partitionsOf(swept)...)
	// The logs are not flushed, because the disk has failed.
	for _, e := range swept {
		e.log.Abandon()
	}
	if err := d.unlock(); err != nil {
		m.logger.Warn("cannot remove the lock file", "dir", d.path, "err", err)
	}
	d.changing.Unlock()
	m.cfg.OnDirFailure(d.path, d.id, cause)
}

func partitionsOf(entries []entry) []topic.Partition {
	list := make([]topic.Partition, len(entries))
	for i, e := range entries {
		list[i] = e.log.Partition()
	}
	return list
}

// sweep removes the logs of a directory from the registry, together with future logs that have lost their live log.
func (m *Manager) sweep(d *dir) []entry {
	var swept []entry
	for _, e := range m.registry.entriesOf(d) {
		if e, ok := m.registry.take(e.log.Partition()); ok {
			swept = append(swept, e)
		}
	}
	for _, e := range m.registry.allFutures(nil) {
		// A move cannot continue without its target or its source. The files of the copy stay for the next startup.
		_, hasLiveLog := m.registry.entry(e.log.Partition())
		if e.dir == d || !hasLiveLog {
			m.mover.takeFuture(e.log.Partition())
			swept = append(swept, e)
		}
	}
	return swept
}
