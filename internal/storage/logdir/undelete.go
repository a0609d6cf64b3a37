package logdir

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An Undeletion makes a KeptLog the log of a partition of the named topic.
type Undeletion struct {
	Log    *KeptLog
	Topic  string
	Config commitlog.Config
}

func (u *Undeletion) partition() topic.Partition {
	return topic.Partition{Topic: u.Topic, Partition: u.Log.Partition}
}

// Undelete renames and opens kept logs. It reads none of their older segments. Create does the same for a single
// partition, and fails if that does, so an empty log never takes the place of a kept one.
func (m *Manager) Undelete(list []Undeletion) error {
	var partitions []topic.Partition
	for i := range list {
		partitions = append(partitions, list[i].partition())
	}
	defer m.partitionLocks.lock(partitions...)()
	return m.undeleteLocked(list)
}

// undeleteLocked is Undelete for a caller that holds the locks of the partitions.
func (m *Manager) undeleteLocked(list []Undeletion) error {
	var errs []error
	byDir := map[*dir][]Undeletion{}
	for _, u := range list {
		p := u.partition()
		if m.Log(p) != nil {
			continue // the name is in use, for example because Create has undeleted the log
		}
		if m.kept.find(u.Log.TopicID, p.Partition) != u.Log {
			continue // the log has left the list since the caller read it
		}
		// The kept log is the partition's log, so other directories that are offline do not matter.
		if err := cmp.Or(u.Log.dir.failure(), m.mayCreate(p, true)); err != nil {
			errs = append(errs, err)
			continue
		}
		// Startup found checkpoint entries without a directory for this name. The offsets of the note replace them.
		if was := m.dirs.missingFrom(p); was != nil {
			was.unpark(p)
			was.markGone(p)
		}
		byDir[u.Log.dir] = append(byDir[u.Log.dir], u)
	}
	for _, d := range m.dirs {
		if logs := byDir[d]; logs != nil {
			errs = append(errs, m.undeleteIn(d, logs))
		}
	}
	return errors.Join(errs...)
}

// undeleteIn writes the checkpoints before it renames the directories. After a crash, each log therefore has its
// offsets either in its note or in the checkpoints.
func (m *Manager) undeleteIn(d *dir, list []Undeletion) error {
	leave, err := m.enter(d)
	if err != nil {
		return err
	}
	defer leave()
	var partitions []topic.Partition
	for i := range list {
		partitions = append(partitions, list[i].partition())
	}
	// Earlier logs with these names may have left checkpoint entries, truncation limits and cleaner checkpoints, which
	// must not apply to the undeleted logs.
	err = cmp.Or(m.dropAllEntries(d), m.foldTruncations(d), m.cfg.Cleaner.Forget(d.path, partitions...))
	for i, p := range partitions {
		d.parkWithOffsets(p, d.file(p.String()), &list[i].Log.DeletedNote)
	}
	if err == nil {
		err = m.writeCheckpoints(d, allCheckpoints...)
	}
	if err == nil && invariant.Enabled() {
		invariant.Assert(d.checkCheckpointed(partitions))
	}
	errs := make([]error, len(list))
	for i, p := range partitions {
		errs[i] = err
		if err == nil {
			errs[i] = m.cfg.FS.Rename(list[i].Log.Path, d.file(p.String()))
		}
	}
	synced := m.cfg.FS.SyncDir(d.path)
	parallel.NewPoolOf(closeWorkers).Each(len(list), func(i int) {
		p := partitions[i]
		if errs[i] != nil { // the log was not renamed, so it stays a KeptLog and its new entries are dropped
			d.unpark(p)
			d.markGone(p)
			m.failSoon(d, errs[i])
			return
		}
		m.kept.take(list[i].Log)
		errs[i] = synced
		// A log must not accept records while a power loss could bring its -delete name back.
		if synced == nil {
			errs[i] = m.openKept(d, &list[i])
		}
		if errs[i] != nil {
			// Create now fails until the next startup, which loads the renamed directory.
			d.park(p, d.file(p.String()), errs[i])
			m.failSoon(d, errs[i])
		}
	})
	if err := m.writeCheckpoints(d, allCheckpoints...); err != nil { // recovery may have lowered an offset
		m.failSoon(d, err)
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("cannot open the logs of an undeleted topic: %w", err)
	}
	return nil
}

// checkCheckpointed checks that the checkpoints list kept logs before these get their live names, under which startup
// ignores their notes.
func (d *dir) checkCheckpointed(partitions []topic.Partition) error {
	if !d.writing.TryLock() {
		return nil // a check must not wait for the disk
	}
	defer d.writing.Unlock()
	for _, k := range []checkpointKind{recoveryPoints, highWatermarks} {
		if d.written[k] == nil {
			continue // a later write has failed, so the contents are unknown
		}
		for _, p := range partitions {
			if _, listed := d.written[k][p]; !listed {
				return fmt.Errorf("%v is undeleted, but %s does not list it", p, d.file(checkpointNames[k]))
			}
		}
	}
	return nil
}

// openKept opens and registers a kept log whose directory has been renamed.
func (m *Manager) openKept(d *dir, u *Undeletion) error {
	k := u.Log
	p := u.partition()
	o := m.logOptions(d, p, k.TopicID, u.Config)
	d.setCheckpointOffsets(&o, p)
	// A log needs recovery if closing it failed, or if its segments have changed during the grace period.
	o.Clean = k.Clean && discard.ReadEntry(m.cfg.FS, o.Dir, discard.Note{}).Size == k.Size
	l, err := commitlog.Open(o)
	if err != nil {
		return err
	}
	l.SetHighWatermark(k.HighWatermark)
	if err := m.registry.put(p, entry{log: l, dir: d, loadedHighWatermark: k.HighWatermark}); err != nil {
		return errors.Join(err, l.Close())
	}
	d.unpark(p)
	_ = m.cfg.FS.Remove(filepath.Join(o.Dir, checkpoint.DeletedNoteFile)) // it has no meaning under this name
	return nil
}

// SetAsideKept sets aside a kept log of an undeleted topic that does not need it on this broker.
func (m *Manager) SetAsideKept(k *KeptLog, topicName string) error {
	p := topic.Partition{Topic: topicName, Partition: k.Partition}
	defer m.partitionLocks.lock(p)()
	leave, err := m.enter(k.dir)
	if err != nil {
		return err
	}
	defer leave()
	// An offline directory is never changed. A log that is no longer listed has been undeleted, set aside or removed.
	if k.dir.failure() != nil || !m.kept.take(k) {
		return nil
	}
	return m.renameAside(k.dir, p, k.Path, discard.Reassigned,
		"the topic was undeleted, and the partition no longer uses this replica")
}
