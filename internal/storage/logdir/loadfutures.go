package logdir

import (
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
)

// loadFutures opens the future logs. All live logs must be loaded.
func (l *loader) loadFutures(ctx context.Context, dirs []*dir, found []listing) {
	for i, d := range dirs {
		for _, at := range found[i].future {
			if ctx.Err() != nil || d.failure() != nil {
				break
			}
			if err := l.loadFuture(d, at); err != nil {
				l.m.loadFailed(d, err)
			}
		}
	}
}

// loadFuture opens the future log of a move that the last shutdown interrupted.
func (l *loader) loadFuture(d *dir, at FoundPartition) error {
	m, p := l.m, at.Partition
	live, ok := m.registry.entry(p)
	if !ok {
		d.park(p, at.Path, errFuture)
		m.logger.Warn("ignoring future log because its partition has no live log on this broker", "dir", at.Path)
		return nil
	}
	o := m.logOptions(d, p, live.log.TopicID(), live.log.Config())
	o.Dir, o.Clean = at.Path, d.startedClean
	d.setCheckpointOffsets(&o, p)
	log, err := m.openLog(o)
	if err == nil {
		err = m.trimCopy(entry{log: log, dir: d}, live.log)
	}
	if errors.Is(err, commitlog.ErrStopped) {
		return nil
	}
	if isCorruptLog(err) {
		m.logger.Warn("future log is corrupt; deleting it and restarting the move between log directories", "partition", p, "dir", at.Path, "err", err)
		m.deleteLater(0, func() { m.removeAll(at.Path) })
		d.unpark(p)
		return m.mover.begin(p, live, d)
	}
	if err != nil {
		return err
	}
	d.loaded(log)
	m.logger.Info("resuming move between log directories", "partition", p, "from", live.dir.path, "to", d.path, "offset", log.Offsets().End)
	return m.mover.putFuture(p, entry{log, d, -1})
}

// trimCopy truncates a future log to the end of the live log, because the live log may have lost its tail in a crash.
// It sets that tail aside. After a crash it also truncates at the first corrupt range, which may exist only in the copy.
func (m *Manager) trimCopy(copied entry, live *commitlog.Log) error {
	if end := live.Offsets().End; copied.log.Offsets().End > end {
		finish := m.setAside.begin(live.Partition())
		path, err := m.prepareAside(copied, discard.Truncation{Offset: end, Reason: discard.Diverged, Detail: "the future log of an interrupted move was longer than the log"})
		if err == nil {
			err = copied.log.TruncateInto(path, end)
		}
		finish(path)
		if err != nil {
			return err
		}
	}
	if corrupt := copied.log.Quarantine(); !copied.dir.startedClean && len(corrupt) > 0 {
		return copied.log.TruncateTo(corrupt[0].First)
	}
	return nil
}
