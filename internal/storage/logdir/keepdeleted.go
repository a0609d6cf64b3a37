package logdir

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// This file keeps the logs of deleted topics for their grace period. Such a log is closed, and has a note in its
// -delete directory. Kafka and earlier releases remove it like any other -delete directory. The manager never ends a
// grace period.

// A KeptLog is the log of a deleted topic. It is never modified.
type KeptLog struct {
	checkpoint.DeletedNote
	Path string
	Err  error // why the note cannot be read; it then has only the topic, its ID, the partition and the size

	dir *dir
}

// LogDir returns the path and the ID of the log directory that holds the log.
func (k *KeptLog) LogDir() (path string, id uuid.UUID) { return k.dir.path, k.dir.id }

func (k *KeptLog) formerName() topic.Partition {
	return topic.Partition{Topic: k.Topic, Partition: k.Partition}
}

type keptKey struct {
	topicID   uuid.UUID
	partition int32
}

// keptLogs lists the KeptLogs of all directories.
type keptLogs struct {
	removing atomic.Int32 // directories that have left the list and still use space

	mu   sync.Mutex // not held across file operations
	logs map[keptKey]*KeptLog
}

// add reports false if another directory holds the same partition.
func (v *keptLogs) add(k *KeptLog) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	key := keptKey{k.TopicID, k.Partition}
	if v.logs[key] != nil {
		return false
	}
	if v.logs == nil {
		v.logs = map[keptKey]*KeptLog{}
	}
	v.logs[key] = k
	return true
}

func (v *keptLogs) find(topicID uuid.UUID, partition int32) *KeptLog {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.logs[keptKey{topicID, partition}]
}

// take removes k from the list, and reports whether it was there.
func (v *keptLogs) take(k *KeptLog) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	key := keptKey{k.TopicID, k.Partition}
	if v.logs[key] != k {
		return false
	}
	delete(v.logs, key)
	return true
}

// KeptLogs returns the logs of deleted topics, ordered by path. It does not access the disks.
func (m *Manager) KeptLogs() []*KeptLog {
	m.kept.mu.Lock()
	list := slices.Collect(maps.Values(m.kept.logs))
	m.kept.mu.Unlock()
	slices.SortFunc(list, func(a, b *KeptLog) int { return strings.Compare(a.Path, b.Path) })
	return list
}

// CheckKept returns an error unless a log still has the files that it had when it was closed.
func (m *Manager) CheckKept(k *KeptLog) error {
	if err := cmp.Or(k.dir.failure(), k.Err); err != nil {
		return err
	}
	e := discard.ReadEntry(m.cfg.FS, k.Path, discard.Note{})
	// The size reveals segments that were removed or truncated during the grace period.
	if e.Err == nil && e.Size != k.Size {
		return fmt.Errorf("%s has %d bytes of segments, but had %d when its topic was deleted", k.Path, e.Size, k.Size)
	}
	return e.Err
}

// RemoveKept destroys a log in the background.
func (m *Manager) RemoveKept(k *KeptLog) {
	// A log that is no longer listed has been undeleted, set aside or removed. An offline directory is never changed.
	if !m.kept.take(k) || k.dir.failure() != nil {
		return
	}
	m.kept.removing.Add(1)
	m.deleteLater(0, func() {
		defer m.kept.removing.Add(-1)
		// After a crash, only the -delete name shows that the partition's checkpoint entries are stale.
		if err := m.dropEntries(k.dir, k.formerName()); err != nil && k.dir.failure() == nil {
			m.failSoon(k.dir, err) // continue, because the removal frees space if the disk is full
		}
		m.removeAll(k.Path)
	})
}

// RemovingKept reports whether calls to RemoveKept have yet to free their space.
func (m *Manager) RemovingKept() bool { return m.kept.removing.Load() > 0 }

// A Deletion is a partition whose topic is deleted.
type Deletion struct {
	Partition topic.Partition
	ClosedIn  int32 // see checkpoint.DeletedNote
}

// errKeeping is the reason why a log is parked while it changes between a live log and a KeptLog.
var errKeeping = errors.New("the topic is being deleted or undeleted")

// KeepDeleted is like Delete, but flushes and closes the logs, and keeps them until RemoveKept or Undelete. It deletes
// a log that it cannot keep, because the name must become free, and returns the reason.
func (m *Manager) KeepDeleted(list []Deletion) error {
	var partitions []topic.Partition
	for _, d := range list {
		partitions = append(partitions, d.Partition)
	}
	leave, err := m.change(partitions...)
	if err != nil {
		return err
	}
	defer leave()
	var errs []error
	byDir := map[*dir][]*closingLog{}
	for _, d := range list {
		if err := m.mover.cancel(d.Partition); err != nil {
			errs = append(errs, err)
			continue
		}
		m.cfg.Cleaner.Pause(d.Partition)
		defer m.cfg.Cleaner.Resume(d.Partition)
		if e, ok := m.registry.entry(d.Partition); ok {
			byDir[e.dir] = append(byDir[e.dir], m.beginClosing(e, d.ClosedIn))
		}
	}
	for _, d := range m.dirs {
		if logs := byDir[d]; logs != nil {
			errs = append(errs, m.keepIn(d, logs))
		}
	}
	return errors.Join(errs...)
}

// A closingLog is becoming a KeptLog.
type closingLog struct {
	entry
	note     checkpoint.DeletedNote
	unsynced bool  // a sync of the file system must make it durable
	err      error // why it cannot be kept
}

// beginClosing takes a log out of the registry. Its checkpoint entries stay until its directory is renamed.
func (m *Manager) beginClosing(e entry, closedIn int32) *closingLog {
	l := e.log
	p := l.Partition()
	start, stored := l.StoredLogStart()
	c := &closingLog{entry: e, note: checkpoint.DeletedNote{
		Dir:            retiredName(m.cfg.Random, p, checkpoint.DeleteDirSuffix),
		Topic:          p.Topic,
		TopicID:        l.TopicID(),
		Partition:      p.Partition,
		ClosedIn:       closedIn,
		LogStart:       start.Offset,
		LogStartStored: stored,
		HighWatermark:  highWatermarks.offsetOf(l),
		RecoveryPoint:  l.RecoveryPoint(),
	}}
	// Parking comes first. A checkpoint that is written between the two steps would otherwise omit the partition.
	e.dir.parkWithOffsets(p, l.Dir(), &c.note)
	m.registry.take(p)
	return c
}

// parkWithOffsets parks a partition, and makes the checkpoints list the offsets of a note for it.
func (d *dir) parkWithOffsets(p topic.Partition, path string, n *checkpoint.DeletedNote) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unparkLocked(p)
	d.mu.parked[p] = parkedLog{path, errKeeping}
	fromNote := [checkpointKinds]int64{
		recoveryPoints: n.RecoveryPoint,
		logStarts:      n.LogStart,
		highWatermarks: n.HighWatermark,
	}
	for k, offset := range fromNote {
		if d.mu.found[k] == nil {
			d.mu.found[k] = map[topic.Partition]int64{}
		}
		// As for an open log, the log start offset is listed only if the names of the segments do not show it.
		if checkpointKind(k) != logStarts || n.LogStartStored {
			d.mu.found[k][p] = offset
		}
	}
}

// keepIn makes the logs of one directory and their notes durable, and then renames them.
func (m *Manager) keepIn(d *dir, logs []*closingLog) error {
	shareSync := d.fileSystem != nil && len(logs) >= sharedSyncLogs
	if len(logs) > 1 && !shareSync { // otherwise each log that was never flushed would sync its own name
		if err := m.cfg.FS.SyncDir(d.path); err != nil {
			m.failSoon(d, err)
		} else {
			for _, c := range logs {
				c.log.DirIsDurable()
			}
		}
	}
	parallel.NewPoolOf(closeWorkers).Each(len(logs), func(i int) {
		c := logs[i]
		// The shared sync does not cover a partition's directory that is on another file system.
		c.unsynced = shareSync && d.fileSystem.holds(c.log.Dir())
		c.err = m.closeWithNote(c)
	})
	if shareSync {
		if err := d.fileSystem.sync(); err != nil { // the next startup recovers the logs, and keeps them
			for _, c := range logs {
				m.discardFailedWrites(c.log)
			}
			m.failSoon(d, err)
			return err
		}
	}
	// The renames come last, because startup removes a -delete directory that has no note.
	var errs []error
	for _, c := range logs {
		errs = append(errs, m.renameKept(c))
	}
	if err := m.cfg.FS.SyncDir(d.path); err != nil {
		m.failSoon(d, err)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// closeWithNote closes a log and writes its note. A log that fails to close is still kept, and is recovered when it is
// opened.
func (m *Manager) closeWithNote(c *closingLog) error {
	l := c.log
	n := &c.note
	n.End = l.DataEnd()
	n.LastEpoch = l.LastRecordEpoch()
	n.OpenProducers = openProducers(l)
	closeFiles := l.Close
	if c.unsynced || hasOnlyEmptyFiles(l) { // the sync of the directory below stores their names
		closeFiles = l.CloseUnsynced
	}
	// A failed log, one that replaces a missing directory, and one whose restart after remote records was interrupted
	// may all lack data. This is read before the log is closed, because a closed log counts as failed.
	intact := l.Failed() == nil && !l.Recreated() && !l.RestartIncomplete()
	n.Clean = closeFiles() == nil
	if n.Clean {
		// Closing has synced the log, or the caller does so before the rename.
		n.RecoveryPoint = n.End
	}
	if !n.Clean || !intact {
		// With the current leader epoch, the controller would take this replica for a complete copy in an undelete.
		n.ClosedIn = -1
	}
	files := discard.ReadEntry(m.cfg.FS, l.Dir(), discard.Note{})
	n.Size = files.Size
	path := filepath.Join(l.Dir(), checkpoint.DeletedNoteFile)
	err := cmp.Or(files.Err, checkpoint.WriteDeletedNote(m.cfg.FS, path, *n))
	if err != nil {
		return err
	}
	if c.unsynced {
		return nil // the caller's sync of the file system covers the note
	}
	return cmp.Or(checkpoint.Sync(m.cfg.FS, path), m.cfg.FS.SyncDir(l.Dir()))
}

// hasOnlyEmptyFiles reports whether closing a log leaves no contents to sync.
func hasOnlyEmptyFiles(l *commitlog.Log) bool {
	hasNoRecords := l.Offsets().End == 0 && l.Size() == 0
	// Recovery may have changed the files of an empty log, and closing trims a preallocated segment.
	return hasNoRecords && !l.Recovered() && !l.Config().Preallocate
}

// openProducers returns the IDs of the producers that have an open transaction.
func openProducers(l *commitlog.Log) (ids []int64) {
	for _, p := range l.ProducersInTransaction() {
		ids = append(ids, p.ProducerID)
	}
	return ids
}

// renameKept gives a closed log the name in its note. If it has no note or cannot be renamed, it is deleted instead.
func (m *Manager) renameKept(c *closingLog) error {
	d := c.dir
	p := c.log.Partition()
	k := &KeptLog{DeletedNote: c.note, Path: d.file(c.note.Dir), dir: d}
	err := c.err
	if err == nil {
		err = m.cfg.FS.Rename(c.log.Dir(), k.Path)
	}
	if err == nil {
		d.unpark(p)
		d.markGone(p)
		// The list has one log for each partition of a topic ID, and the log that was just closed is the current one.
		if older := m.kept.find(k.TopicID, k.Partition); older != nil {
			m.RemoveKept(older)
		}
		m.kept.add(k)
		return nil
	}
	m.failSoon(d, err)
	// The name must become free for a new topic. A directory that has gone offline is left unchanged.
	if d.failure() == nil {
		if _, err := m.renameParkedForDeletion(p); isTemporary(err) {
			m.postponeDeletion(c.entry, err)
		}
	}
	return fmt.Errorf("%v: cannot keep this replica for an undelete: %w", p, err)
}
