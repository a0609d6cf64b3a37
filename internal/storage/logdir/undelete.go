package logdir

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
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

// Undelete renames and opens kept logs. It reads none of their older segments. Create does the same for a single partition, and
// fails if that does, so an empty log never takes the place of a kept one.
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
		if m.Log(p) != nil || m.kept.find(u.Log.TopicID, p.Partition) != u.Log {
			continue
		}
		if err := cmp.Or(u.Log.dir.failure(), m.mayCreate(p, true)); err != nil {
			errs = append(errs, err)
			continue
		}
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

// undeleteIn writes the checkpoints before it renames the directories. After a crash, each log therefore has its offsets either
// in its note or in the checkpoints.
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
	err = cmp.Or(m.dropAllEntries(d), m.foldTruncations(d), m.cfg.Cleaner.Forget(d.path, partitions...))
	for i, p := range partitions {
		d.parkWithOffsets(p, d.file(p.String()), &list[i].Log.DeletedNote)
	}
	if err == nil {
		err = m.writeCheckpoints(d, allCheckpoints...)
	}
	errs := make([]error, len(list))
	for i, p := range partitions {
		errs[i] = err
		if err == nil {
			errs[i] = m.cfg.FS.Rename(list[i].Log.Path, d.file(p.String()))
		}
	}
	synced := m.cfg.FS.SyncDir(d.path)
	forEachLog(len(list), func(i int) {
		p := partitions[i]
		if errs[i] != nil {
			d.unpark(p)
			d.markGone(p)
			m.failSoon(d, errs[i])
			return
		}
		m.kept.take(list[i].Log)
		errs[i] = synced
		if synced == nil {
			errs[i] = m.openKept(d, &list[i])
		}
		if errs[i] != nil {
			d.park(p, d.file(p.String()), errs[i]) // until the next startup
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

// openKept opens and registers a kept log whose directory has been renamed.
func (m *Manager) openKept(d *dir, u *Undeletion) error {
	k, p := u.Log, u.partition()
	o := m.logOptions(d, p, k.TopicID, u.Config)
	d.setCheckpointOffsets(&o, p)
	o.Clean = k.Clean && discard.ReadEntry(m.cfg.FS, o.Dir, discard.Note{}).Size == k.Size
	l, err := m.openLog(o)
	if err != nil {
		return err
	}
	l.SetHighWatermark(k.HighWatermark)
	if err := m.registry.put(p, entry{l, d, k.HighWatermark}); err != nil {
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
	if k.dir.failure() != nil || !m.kept.take(k) {
		return nil
	}
	return m.renameAside(k.dir, p, k.Path, discard.Reassigned, "the topic was undeleted, and the partition no longer uses this replica")
}
