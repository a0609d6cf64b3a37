package logdir

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// Delete deletes partitions. When it returns, their directories are durably renamed to -delete and their names can be
// reused. The files are removed after Config.FileDeleteDelay, so that readers can finish. The cost does not depend on
// the number of other partitions.
func (m *Manager) Delete(partitions ...topic.Partition) error {
	leave, err := m.change(partitions...)
	if err != nil {
		return err
	}
	defer leave()
	m.voidJournals(partitions)
	touched := make(map[*dir]bool)
	var errs []error
	for _, p := range partitions {
		d, err := m.renameForDeletion(p)
		if d != nil {
			touched[d] = true
		}
		errs = append(errs, err)
	}
	// One sync per directory makes all renames durable.
	for d := range touched {
		if err := m.cfg.FS.SyncDir(d.path); err != nil {
			m.failSoon(d, err)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// dirsOf returns the directories that hold a live, future, parked or missing log of the partitions.
func (m *Manager) dirsOf(partitions []topic.Partition) []*dir {
	var dirs []*dir
	for _, p := range partitions {
		live, _ := m.registry.entry(p)
		future, _ := m.registry.future(p)
		for _, d := range []*dir{live.dir, future.dir, m.dirs.parkedIn(p), m.dirs.missingFrom(p)} {
			if d != nil && !slices.Contains(dirs, d) {
				dirs = append(dirs, d)
			}
		}
	}
	return dirs
}

// renameForDeletion renames the directory of a partition to -delete and schedules its removal.
func (m *Manager) renameForDeletion(p topic.Partition) (*dir, error) {
	// A future log is deleted with its partition. The next startup would otherwise set it aside as a possible last
	// copy.
	if err := m.mover.cancel(p); err != nil {
		return nil, err
	}
	m.cfg.Cleaner.Pause(p)
	defer m.cfg.Cleaner.Resume(p)
	if e, ok := m.registry.take(p); ok {
		path := e.dir.file(retiredName(m.cfg.Random, p, checkpoint.DeleteDirSuffix))
		err := e.log.RenameDir(path)
		if err != nil {
			m.failSoon(e.dir, err)
			// Such an error leaves the directory online. Without a retry, the log would stay open and its name unusable
			// until a restart.
			if isTemporary(err) {
				m.postponeDeletion(e, err)
			}
			return nil, err
		}
		m.removeLater(e.dir, p, path, e.log.Delete)
		m.logger.Debug("deleted partition; its files are scheduled for removal", "partition", p, "dir", path)
		return e.dir, nil
	}
	return m.renameParkedForDeletion(p)
}

// isTemporary reports whether an operation lacked only disk space or a resource of the process.
func isTemporary(err error) bool { return vfs.FaultOf(err) == vfs.ProcessFault || vfs.IsFull(err) }

// errDeleting is the reason why a log is parked by postponeDeletion.
var errDeleting = errors.New("directory of the deleted partition has not been renamed yet")

// deleteRetryInterval is the time between attempts to rename the directory of a deleted partition.
const deleteRetryInterval = 5 * time.Second

// postponeDeletion closes a deleted log whose directory cannot be renamed now, and retries until it can. On Windows
// that is the case while another program has a file open in it. Meanwhile, Create fails with cause.
func (m *Manager) postponeDeletion(e entry, cause error) {
	p := e.log.Partition()
	// The directory may outlast a clean shutdown. A log that fails here reports its disk itself.
	_ = e.log.Flush()
	e.log.Abandon()
	e.dir.park(p, e.log.Dir(), fmt.Errorf("%w: %w", errDeleting, cause))
	var retry func()
	retry = func() {
		l, ok := e.dir.parked(p)
		// Another call may have completed the deletion, and the name may belong to a new partition by now.
		stillParked := ok && errors.Is(l.err, errDeleting)
		stillDue := stillParked && e.dir.failure() == nil
		if stillDue && isTemporary(m.Delete(p)) {
			m.deleteLater(deleteRetryInterval, retry)
		}
	}
	m.deleteLater(deleteRetryInterval, retry)
}

// renameParkedForDeletion is renameForDeletion for a partition whose log is not open, or whose directory is missing.
func (m *Manager) renameParkedForDeletion(p topic.Partition) (*dir, error) {
	if d := m.dirs.parkedIn(p); d != nil {
		l, _ := d.parked(p)
		path := d.file(retiredName(m.cfg.Random, p, checkpoint.DeleteDirSuffix))
		if err := m.cfg.FS.Rename(l.path, path); err != nil {
			m.failSoon(d, err)
			return nil, err
		}
		d.unpark(p)
		m.removeLater(d, p, path, func() error { return vfs.RemoveAll(m.cfg.FS, path) })
		return d, nil
	}
	if d := m.dirs.missingFrom(p); d != nil { // only its checkpoint entries are left
		d.unpark(p)
		d.markGone(p)
		err := m.dropEntries(d, p) // immediately, because no -delete directory records this deletion
		if err != nil {
			m.failSoon(d, err)
		}
		return d, err
	}
	return nil, fmt.Errorf("%v: %w", p, ErrUnknownPartition)
}

// removeLater schedules the removal of a partition directory that was renamed to -delete. After a crash, that name
// shows that the partition's checkpoint entries are stale, so the entries are dropped before the directory is removed.
func (m *Manager) removeLater(d *dir, p topic.Partition, path string, remove func() error) {
	d.markGone(p)
	var run func()
	run = func() {
		if wait := m.dropDelay(d, p); wait > 0 { // many removals then share one rewrite of the checkpoints
			m.deleteLater(wait, run)
			return
		}
		if err := m.dropEntries(d, p); err != nil && d.failure() == nil {
			m.failSoon(d, err) // continue, because the removal frees space if the disk is full
		}
		if invariant.Enabled() {
			invariant.Assert(m.checkRemovable(path))
		}
		if err := remove(); err != nil {
			m.logger.Warn("cannot remove the files of a deleted partition; the next startup will retry",
				"dir", path,
				"err", err)
		}
	}
	m.deleteLater(m.fileDeleteDelay(), run)
}

// checkRemovable checks that the files of a partition are removed only under a -delete name, which no live log has, and
// never while they are listed for an undelete.
func (m *Manager) checkRemovable(path string) error {
	if !strings.HasSuffix(path, checkpoint.DeleteDirSuffix) {
		return fmt.Errorf("%s is removed, but was not renamed for deletion", path)
	}
	m.kept.mu.Lock()
	defer m.kept.mu.Unlock()
	for _, k := range m.kept.logs {
		if k.Path == path {
			return fmt.Errorf("%s is removed, but is kept for an undelete of topic %v", path, k.TopicID)
		}
	}
	return nil
}

// In a directory with at least sharedDropLogs logs, removals rewrite the checkpoints at most once per
// sharedDropInterval. The rewrite takes time in proportion to all logs, and serves all removals that have waited.
const (
	sharedDropLogs     = 1000
	sharedDropInterval = 5 * time.Second
)

// dropDelay returns how long the removal of a partition's directory must wait for its turn to drop checkpoint entries.
func (m *Manager) dropDelay(d *dir, p topic.Partition) time.Duration {
	if m.registry.count(d) < sharedDropLogs {
		return 0
	}
	now := m.cfg.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.gone[p] == 0 { // an earlier rewrite has dropped the entries
		return 0
	}
	wait := d.nextDrop.Sub(now)
	clockWasSetBack := wait > sharedDropInterval
	if wait > 0 && !clockWasSetBack {
		return wait
	}
	d.nextDrop = now.Add(sharedDropInterval)
	return 0
}

// markGone records that a partition has left the directory and that the checkpoints may still list it.
func (d *dir) markGone(p topic.Partition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.gone[p]++
}

// dropEntries removes the checkpoint entries from before p left the directory, so that a new partition with the same
// name does not inherit them. It also removes those of all other departed partitions, so that many deletions share one
// write of each file.
func (m *Manager) dropEntries(d *dir, p topic.Partition) error {
	d.mu.Lock()
	gone := d.mu.gone[p] > 0
	d.mu.Unlock()
	if !gone {
		return nil
	}
	return m.dropAllEntries(d)
}

// dropAllEntries removes the checkpoint entries of all partitions that have left the directory.
func (m *Manager) dropAllEntries(d *dir) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.mu.Lock()
	seen := maps.Clone(d.mu.gone)
	d.mu.Unlock()
	gone := slices.Collect(maps.Keys(seen))
	if len(gone) == 0 {
		return nil
	}
	if err := m.cfg.Cleaner.Forget(d.path, gone...); err != nil {
		return err
	}
	for k := range checkpointKinds {
		mayBeListed := func(p topic.Partition) bool {
			_, listed := d.written[k][p]
			contentsUnknown := d.written[k] == nil
			if listed || contentsUnknown {
				return true
			}
			// gregor-log-starts gets its entries before Kafka's checkpoint, and is rewritten together with it.
			return k == logStarts && d.starts.offset(p) > 0
		}
		if !slices.ContainsFunc(gone, mayBeListed) {
			continue
		}
		if err := m.writeCheckpointLocked(d, k); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	// A partition that has left again during the writes stays marked, because the files may list its latest log.
	maps.DeleteFunc(d.mu.gone, func(p topic.Partition, times int) bool { return seen[p] == times })
	d.mu.gone = shrunk(d.mu.gone) // otherwise each call would iterate over the map's peak capacity
	return nil
}

func (m *Manager) deleteLater(delay time.Duration, remove func()) {
	m.deletions.add(m.cfg.Now().Add(delay), remove)
}

// Repair calls commitlog.Log.Repair while cleaning of the partition is paused. It moves the cleaner checkpoint back to
// the segment, which compaction has skipped. Otherwise tombstones would expire without having removed the records of
// their keys.
func (m *Manager) Repair(p topic.Partition, base int64, source commitlog.RepairSource) error {
	m.cfg.Cleaner.Pause(p)
	defer m.cfg.Cleaner.Resume(p)
	e, ok := m.registry.entry(p)
	if !ok {
		return fmt.Errorf("%v: %w", p, ErrUnknownPartition)
	}
	swapping := false
	err := e.log.Repair(base, source, func() error {
		swapping = true
		return m.cfg.Cleaner.Truncated(e.dir.path, p, base)
	})
	if swapping { // attempts that find nothing must not keep a move from finishing
		// A future log may have the corrupt segment, and its promotion would undo the repair.
		m.mover.verifyAgain(p)
	}
	return err
}

// discard renames a log to -delete and schedules its removal. The caller removes the log from the registry, before or
// immediately after. It must do so whenever renamed is true, even if the sync of the rename has failed.
func (m *Manager) discard(e entry) (renamed bool, err error) {
	path := e.dir.file(retiredName(m.cfg.Random, e.log.Partition(), checkpoint.DeleteDirSuffix))
	if err := e.log.RenameDir(path); err != nil {
		m.failSoon(e.dir, err)
		return false, err
	}
	m.removeLater(e.dir, e.log.Partition(), path, e.log.Delete)
	if err := m.cfg.FS.SyncDir(e.dir.path); err != nil {
		m.failSoon(e.dir, err)
		return true, err
	}
	return true, nil
}
