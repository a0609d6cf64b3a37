package logdir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// resumeDeletion schedules the removal of a -delete directory that is not a KeptLog. It sets the directory aside
// instead if this broker should have the partition but has no log of it, as when the target disk of a completed move is
// lost.
func (l *loader) resumeDeletion(d *dir, path string) error {
	if l.keepsDeleted(d, path) {
		return nil
	}
	m := l.m
	_, p := classify(filepath.Base(path))
	if l.lacksReplica(p) {
		e := discard.ReadEntry(m.cfg.FS, path, discard.Note{})
		// The topic ID tells the assigned replica from a deleted topic that had the same name.
		isOfCurrentTopic := func() bool { return !e.TopicID.IsZero() && e.TopicID == l.o.TopicID(p.Topic) }
		if !e.Empty() && isOfCurrentTopic() {
			const detail = "the directory was about to be removed, but this broker has no other log of its replica"
			return m.tolerateFull(d, m.renameAside(d, p, path, l.reasonToKeep(p), detail))
		}
	}
	m.deleteLater(m.fileDeleteDelay(), func() { m.removeAll(path) })
	return nil
}

// reasonToKeep returns Rebuilt for a replica that will be copied from another broker, as when it was reassigned away
// and back. Records that have since expired then do not keep the old copy from being redundant.
func (l *loader) reasonToKeep(p topic.Partition) discard.Reason {
	if l.o.InSyncElsewhere != nil && l.o.InSyncElsewhere(p) {
		return discard.Rebuilt
	}
	return discard.Unmatched
}

// lacksReplica reports whether a partition is assigned to this broker, but is in no online log directory.
func (l *loader) lacksReplica(p topic.Partition) bool {
	hasMetadata := l.o.Belongs != nil && l.o.TopicID != nil
	return hasMetadata && l.o.Belongs(p) && !l.hasLive(p)
}

// hasLive reports whether any online log directory has a live directory for the partition.
func (l *loader) hasLive(p topic.Partition) bool {
	return slices.ContainsFunc(l.found, func(other listing) bool { return other.hasLive(p) })
}

// keepsDeleted lists a -delete directory as a KeptLog, if it has a note and its topic may still be needed.
func (l *loader) keepsDeleted(d *dir, path string) bool {
	if l.o.KeepsDeleted == nil {
		return false
	}
	fsys := l.m.cfg.FS
	n, err := checkpoint.ReadDeletedNote(fsys, filepath.Join(path, checkpoint.DeletedNoteFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false // the log was deleted without a grace period
	}
	if err == nil && n.Dir != filepath.Base(path) {
		return false // the note is left over from an earlier deletion, which was interrupted or undone
	}
	if err != nil {
		// An unreadable note must not end the grace period, so the directory itself identifies the log.
		_, p := classify(filepath.Base(path))
		e := discard.ReadEntry(fsys, path, discard.Note{})
		n = checkpoint.DeletedNote{Topic: p.Topic, TopicID: e.TopicID, Partition: p.Partition, Size: e.Size}
	}
	return l.o.KeepsDeleted(n.TopicID) && l.m.kept.add(&KeptLog{DeletedNote: n, Path: path, Err: err, dir: d})
}

// A MissedDeletion describes the topic of a log that is left from before the deletion of that topic.
type MissedDeletion struct {
	Config      commitlog.Config
	LeaderEpoch int32 // the highest one that the metadata knows
}

// missedDeletion calls LoadOptions.MissedDeletion. Only the topic ID can show that a log belongs to a deleted topic.
func (l *loader) missedDeletion(at FoundPartition) *MissedDeletion {
	if l.o.MissedDeletion == nil || at.TopicID.IsZero() {
		return nil
	}
	return l.o.MissedDeletion(at)
}

// logConfigs is like LoadOptions.LogConfig, but also knows the deleted topics of a listing.
func (l *loader) logConfigs(found listing) func(topicName string) commitlog.Config {
	deleted := map[string]*MissedDeletion{}
	for _, at := range found.live {
		if missed := l.missedDeletion(at); missed != nil {
			deleted[at.Partition.Topic] = missed
		}
	}
	return func(name string) commitlog.Config {
		if missed := deleted[name]; missed != nil {
			return missed.Config
		}
		return l.o.LogConfig(name)
	}
}

// loadMissed opens and recovers a log whose topic was deleted, so that keepMissed can close it with a note.
func (l *loader) loadMissed(d *dir, at FoundPartition, missed *MissedDeletion) error {
	p := at.Partition
	o := l.options(d, p, at.TopicID)
	o.Config = missed.Config
	log, err := commitlog.Open(o)
	switch {
	case errors.Is(err, commitlog.ErrStopped):
		return nil // it stays parked
	case err != nil && isCorruptLog(err):
		return l.renameToStray(d, at, Decision{
			Kind:   discard.TopicAbsent,
			Reason: "its topic was deleted, and the log cannot be opened: " + err.Error(),
		})
	case err != nil:
		return err
	case log.HasRecordsAfter(missed.LeaderEpoch): // the end of the grace period must not destroy them
		if err := closeForReopen(log); err != nil {
			return err
		}
		return l.renameToStray(d, at, Decision{
			Reason: "the metadata says that its topic is deleted, but the log is newer than the metadata",
		})
	}
	log.SetHighWatermark(o.HighWatermark)
	if err := l.m.registry.put(p, newEntry(log, d)); err != nil {
		return errors.Join(err, log.Close())
	}
	d.loaded(log)
	l.missed.Lock()
	defer l.missed.Unlock()
	// The replica was not running when its topic was deleted, so it cannot count as a complete copy.
	l.missed.list = append(l.missed.list, Deletion{Partition: p, ClosedIn: -1})
	return nil
}

// keepMissed applies the deletions that loadMissed has found.
func (l *loader) keepMissed() {
	slices.SortFunc(l.missed.list, func(a, b Deletion) int { return a.Partition.Compare(b.Partition) })
	if err := l.m.KeepDeleted(l.missed.list); err != nil {
		l.m.logger.Error("cannot keep the logs of topics that were deleted while this node was down", "err", err)
	}
}
