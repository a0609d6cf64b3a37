package logdir

import (
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// resumeDeletion schedules the removal of a -delete directory. It sets the directory aside instead if this broker should
// have the partition but has no log of it, as when the target disk of a completed move is lost.
func (l *loader) resumeDeletion(d *dir, path string) error {
	m := l.m
	_, p := classify(filepath.Base(path))
	if l.lacksReplica(p) {
		e := discard.ReadEntry(m.cfg.FS, path, discard.Note{})
		if !e.Empty() && !e.TopicID.IsZero() && e.TopicID == l.o.TopicID(p.Topic) {
			return m.tolerateFull(d, m.renameAside(d, p, path, l.reasonToKeep(p), "the directory was about to be removed, but this broker has no other log of its replica"))
		}
	}
	m.deleteLater(m.fileDeleteDelay(), func() { m.removeAll(path) })
	return nil
}

// reasonToKeep returns Rebuilt for a replica that will be copied from another broker, as when it was reassigned away and
// back. Records that have since expired then do not keep the old copy from being redundant.
func (l *loader) reasonToKeep(p topic.Partition) discard.Reason {
	if l.o.InSyncElsewhere != nil && l.o.InSyncElsewhere(p) {
		return discard.Rebuilt
	}
	return discard.Unmatched
}

// lacksReplica reports whether a partition is assigned to this broker, but is in no online log directory.
func (l *loader) lacksReplica(p topic.Partition) bool {
	return l.o.Belongs != nil && l.o.TopicID != nil && l.o.Belongs(p) &&
		!slices.ContainsFunc(l.found, func(other listing) bool { return other.hasLive(p) })
}
